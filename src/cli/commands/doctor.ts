/** `obstandby doctor`: checks whether this machine is fit to run a server, and says what to fix. */
import { readConfig } from '../../server/config/server-config.ts';
import { withOwnAddress } from '../../server/network/own-address.ts';
import type { Diagnosis } from '../../server/doctor/checks.ts';
import type { CliCommand } from '../cli-command.ts';
import { exitCodes } from '../exit-codes.ts';
import {
  configDefaultText,
  configPath,
  findServerConfig,
  processEnvironment,
} from '../options/program-options.ts';
import { connectTarget } from '../options/target.ts';
import type { Lines } from '../text/printable.ts';

const exitGraceMs = 1_000;

interface DoctorOptions {
  readonly config?: string;
  readonly archive?: readonly string[];
  readonly production?: boolean;
}

export function addDoctor(program: CliCommand): void {
  program
    .command('doctor')
    .option('-c, --config <file>', `configuration file of a local server (${configDefaultText('server')})`)
    .option('--archive <uri...>', 'also test these archive destinations (S3 credentials: $AWS_*)')
    .option(
      '--production',
      'also check the production checklist: TLS, passwords, replicas, standbys and backups',
    )
    .option('--json', 'print the result as one line of JSON')
    .description('Check this machine, and with --production the whole site')
    .addHelpText(
      'after',
      '\nThe server may be running or stopped. Exits with 1 if a check fails, and with 4 if there are only warnings.' +
        '\n\nExamples:\n  obstandby doctor --production\n  obstandby doctor --config site-a.yaml --archive file:///mnt/archive/orders',
    )
    .run(async (output, options: DoctorOptions) => {
      const path = findServerConfig(options) ?? configPath(options, 'server');
      const config = await withOwnAddress(readConfig(path, processEnvironment));
      const target = { data: config.dataDirectory };
      const { diagnose } = await import('../../server/doctor/checks.ts');
      const diagnosis = await diagnose({
        config,
        archives: options.archive ?? [],
        production: options.production === true,
        server: {
          async addresses() {
            const { state, sqlAddress, peerAddress } = await connectTarget(target).about();
            return state === 'SERVING' ? [sqlAddress, peerAddress] : [];
          },
          resources: async () => (await connectTarget(target).about()).resources,
          tenants: async () => connectTarget(target).call('tenant-list', {}),
          async site() {
            const api = connectTarget(target);
            const [{ sysPasswordSet }, cluster, jobs, site] = await Promise.all([
              api.about(),
              api.call('cluster-status', {}),
              api.call('jobs', { tenant: null, problemsOnly: true }),
              api.call('site-status', {}),
            ]);
            const { autoFailover, unready, defaultArchive } = site;
            return { sysPasswordSet, cluster, jobs, autoFailover, unready, defaultArchive };
          },
        },
      });
      const has = (wanted: string): boolean => diagnosis.checks.some(({ grade }) => grade === wanted);
      output.result({ ok: !has('failed'), ...diagnosis }, diagnosisText(diagnosis));
      // A request to a hung server would keep the process alive.
      setTimeout(() => process.exit(), exitGraceMs).unref();
      if (has('failed')) return exitCodes.failed;
      return has('warning') ? exitCodes.incomplete : exitCodes.done;
    });
}

function diagnosisText({ running, checks }: Diagnosis): Lines {
  const lines = checks.flatMap(({ check, grade, detail, fix }) => [
    `${grade.padEnd(9)}${check.padEnd(13)}${detail}`,
    ...(fix === null ? [] : [`${' '.repeat(22)}→ ${fix}`]),
  ]);
  return [running ? 'The server is running.' : 'The server is stopped or does not respond.', '', ...lines];
}
