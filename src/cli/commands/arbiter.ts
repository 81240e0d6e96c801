/** `obstandby arbiter`: runs an arbiter in the foreground until a signal or a fatal error. */
import { flushCompileCache } from 'node:module';
import {
  forgetCluster,
  readArbiterConfig,
  sampleArbiterConfig,
  startArbiter,
} from '../../server/arbiter/entry.ts';
import type { CliCommand } from '../cli-command.ts';
import { configToRun, type ProgramOptions, withProgramOptions } from '../options/program-options.ts';

export function addArbiter(program: CliCommand): void {
  withProgramOptions(program.command('arbiter'), 'arbiter')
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
    .run(async (output, options: ProgramOptions & { forget?: string }) => {
      const config = await configToRun(output, options, 'arbiter', sampleArbiterConfig, readArbiterConfig);
      if (config === undefined) return 0;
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
      const { announcement, ended } = await startArbiter(config);
      output.result(
        { ok: true, ready: true, ...announcement },
        `ready: servers on ${announcement.address}, status on ${announcement.httpAddress}`,
      );
      // Write the compile cache now, so that the next start is fast even after SIGKILL.
      setImmediate(() => flushCompileCache());
      return ended;
    });
}
