/** `obstandby dev`: runs a server on loopback, with tenants and their tokens, for development or tests. */
import { rmSync } from 'node:fs';
import { constants } from 'node:os';
import type { CliCommand } from '../cli-command.ts';
import type { DevOptions } from '../dev/dev-site.ts';
import { foreignKeysOption } from '../options/foreign-keys.ts';
import type { Output } from '../output.ts';
import { makeOutputPrivate } from '../private-output.ts';
import { excludeOption } from './adopt.ts';

/** A server by itself survives SIGHUP. This one must not outlive its terminal. */
const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export function addDev(program: CliCommand): void {
  program
    .command('dev')
    .argument(
      '[folder]',
      'SQLite databases and dumps to adopt, or one of them; they are not changed (default: an empty tenant named dev)',
    )
    .option(
      '--data <dir>',
      'keep the tenants and their tokens here (default: a temporary directory, which is deleted at the end)',
    )
    .option(
      '--port <port>',
      'port for MySQL clients; libSQL is at this plus 9, and the dashboard at plus 5 (default: free ports)',
    )
    .addOption(excludeOption())
    .addOption(foreignKeysOption())
    .option('--json', 'print one line of JSON when ready')
    .description('Run a database for development or CI, and print its URL and token')
    .examples('dev', 'dev fixtures --json', 'dev --data .obstandby --port 2881')
    .run(runDev);
}

async function runDev(output: Output, folder: string | undefined, options: DevOptions): Promise<void> {
  const { devConfig, devDirectory, devFiles, readyText, setUpTenants } = await import('../dev/dev-site.ts');
  const { startServer } = await import('../../server/entry.ts');
  const files = folder === undefined ? [] : devFiles(folder, options);
  const configFor = devConfig(options);
  makeOutputPrivate();
  // The listeners stay, so that a second signal does not cut the clean-up short.
  const signalled = Promise.withResolvers<(typeof signals)[number]>();
  for (const signal of signals) process.on(signal, () => signalled.resolve(signal));
  const directory = await devDirectory(options.data);
  let interruption: number | undefined;
  try {
    const server = await startServer({ config: configFor(directory) });
    if (server === null) return;
    try {
      const site = await Promise.race([
        signalled.promise,
        setUpTenants(output, directory, server.addresses, files, options),
      ]);
      if (typeof site === 'string') interruption = constants.signals[site];
      else {
        output.result({ ok: true, ready: true, ...site, pid: process.pid }, readyText(site, options));
        await signalled.promise;
      }
    } finally {
      await server.stop();
    }
  } finally {
    if (options.data === undefined) rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  }
  // The adoptions that were under way would go on, only to report that the server is gone.
  if (interruption !== undefined) process.exit(128 + interruption);
}
