/** `obstandby server`: runs one server in the foreground until a signal or a fatal error. */
import type { RunningServer, StartOptions } from '../../server/compose.ts';
import { checkPlaintext, clientPorts } from '../../server/config/plaintext.ts';
import { checkedArchive, firstSysPassword } from '../../server/config/server-config.ts';
import { readConfig, sampleConfig, startServer } from '../../server/entry.ts';
import type { CliCommand } from '../cli-command.ts';
import type { Output } from '../output.ts';
import {
  configToRun,
  libsqlText,
  type ProgramOptions,
  withProgramOptions,
} from '../options/program-options.ts';

export function addServer(program: CliCommand): void {
  withProgramOptions(program.command('server'), 'server')
    .option('--json', 'print one line of JSON when ready')
    .description('Run a server in the foreground')
    .addHelpText(
      'after',
      '\nExample:\n  obstandby init && obstandby server\n  obstandby server --config site-a.yaml',
    )
    .run(async (output, options: ProgramOptions) => {
      const found = await configToRun(output, options, 'server', sampleConfig, (path, environment) => {
        const config = readConfig(path, environment);
        firstSysPassword(config);
        checkedArchive(config);
        checkPlaintext(clientPorts(config));
        return { configPath: path, config };
      });
      if (found === undefined) return 0;
      return (await serve(output, found))?.ended ?? 0;
    });
}

/** Starts a server and reports its progress. Null if it stopped while it waited to join a cluster. */
export async function serve(
  output: Output,
  options: Omit<StartOptions, 'onWaiting'>,
  onWaiting?: (giveUp: () => void) => void,
): Promise<RunningServer | null> {
  const server = await startServer({
    ...options,
    onWaiting: ({ httpAddress }, giveUp) => {
      output.result(
        { ok: true, waiting: true, httpAddress, pid: process.pid },
        `waiting to join a cluster: API on ${httpAddress}`,
      );
      onWaiting?.(giveUp);
    },
  });
  if (server !== null)
    output.result(
      { ok: true, ready: true, ...server.addresses, pid: process.pid },
      `ready: SQL on ${server.addresses.sqlAddress}, peers on ${server.addresses.peerAddress}, API on ${server.addresses.httpAddress}${libsqlText(server.addresses)}`,
    );
  return server;
}
