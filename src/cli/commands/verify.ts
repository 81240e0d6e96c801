/** `obstandby verify`: compares the pages of all replicas and standbys of a tenant. */
import { verifyRateDefault, verifyRateMin } from '../../base/limits.ts';
import { withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { onEachTenant } from '../batch/each-tenant.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { verificationSteps, verificationText } from '../text/verify-text.ts';

const mebibyte = 1_048_576;

export function addVerify(program: CliCommand): void {
  withSelection(withTarget(program.command('verify')))
    .option(
      '--rate <MiB/s>',
      'how fast each copy reads, in MiB per second',
      String(verifyRateDefault / mebibyte),
    )
    .description('Compare the pages of all replicas and standbys of a tenant while it runs')
    .addHelpText(
      'after',
      '\nExits with 0 if every known copy was compared and is equal, and with 4 otherwise.\nWithout --parallel, it compares one tenant at a time.\n\nExample:\n  obstandby verify orders --rate 100 --config site-a.yaml',
    )
    .setOptionValue('parallel', '1')
    .runOnServer(
      onEachTenant(
        async ({ api, output }, name, options: { rate: string }) => {
          const input = { name, bytesPerSecond: bytesPerSecond(options.rate) };
          const verification = await api.call('verify', input, output.progress);
          const { copies, columnstores = [] } = verification;
          const ok = [...copies, ...columnstores].every(({ state }) => state === 'equal');
          // The result is printed even if the cluster's placement cannot be read.
          const cluster = copies.some(({ state }) => state === 'different')
            ? await api.call('cluster-status', {}).catch(() => null)
            : null;
          const nextSteps = verificationSteps(verification, cluster);
          output.result({ ok, ...verification, nextSteps }, verificationText(verification, nextSteps));
          return ok ? exitCodes.done : exitCodes.incomplete;
        },
        { lines: /^\S+: |^columnstore |→/ },
      ),
    );
}

function bytesPerSecond(text: string): number {
  const rate = Math.round(Number(text) * mebibyte);
  if (Number.isSafeInteger(rate) && rate >= verifyRateMin) return rate;
  const what = `--rate must be a number of MiB per second, at least ${verifyRateMin / mebibyte}, not '${text}'`;
  throw usageError(what);
}
