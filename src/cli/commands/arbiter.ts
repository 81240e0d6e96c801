/** `obstandby arbiter`: runs an arbiter in the foreground until a signal or a fatal error. */
import { flushCompileCache } from 'node:module';
import type { Command } from 'commander';
import { ObError } from '../../base/errors.ts';
import {
  forgetCluster,
  readArbiterConfig,
  sampleArbiterConfig,
  startArbiter,
} from '../../server/arbiter/entry.ts';
import { runLocal } from '../local.ts';

interface ArbiterOptions {
  readonly config?: string;
  readonly check?: boolean;
  readonly sample?: boolean;
  readonly forget?: string;
  readonly json?: boolean;
}

export function addArbiter(program: Command): void {
  program
    .command('arbiter')
    .option('-c, --config <file>', 'configuration file (default: $OBSTANDBY_ARBITER_CONFIG)')
    .option('--check', 'validate the configuration and exit')
    .option('--sample', 'print a sample configuration with every key')
    .option(
      '--forget <cluster>',
      'delete the state of a decommissioned cluster and exit; stop the arbiter first',
    )
    .option('--json', 'print one line of JSON when ready')
    .description('Run an arbiter, a voter without data for tenants with 2 or 4 full replicas')
    .addHelpText(
      'after',
      '\nExample:\n  obstandby arbiter --sample > arbiter.yaml\n  obstandby arbiter --config arbiter.yaml\n\nThen register it with the cluster:\n  obstandby cluster arbiter add HOST:PORT --config server-1.yaml',
    )
    .action(async (options: ArbiterOptions) =>
      runLocal(options, async output => {
        if (options.sample === true) {
          process.stdout.write(sampleArbiterConfig());
          return 0;
        }
        const path = options.config ?? process.env['OBSTANDBY_ARBITER_CONFIG'];
        if (path === undefined)
          throw new ObError('OBS_CLI_USAGE', { what: 'specify a configuration file with --config FILE' });
        const config = readArbiterConfig(path);
        if (options.check === true) {
          output.result({ ok: true, config: path }, `${path} is valid`);
          return 0;
        }
        if (options.forget !== undefined) {
          const knew = await forgetCluster(config, options.forget);
          output.result(
            { ok: true, forgotten: knew },
            knew
              ? `Cluster ${options.forget} removed from the arbiter`
              : 'The arbiter has no state for this cluster',
          );
          return 0;
        }
        const { address, httpAddress, nodeId, ended } = await startArbiter(config);
        output.result(
          { ok: true, ready: true, address, httpAddress, nodeId, pid: process.pid },
          `ready: servers on ${address}, status on ${httpAddress}`,
        );
        // Write the compile cache now, so that the next start is fast even after SIGKILL.
        setImmediate(() => flushCompileCache());
        return ended;
      }),
    );
}
