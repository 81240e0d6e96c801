/** `obstandby observer`: runs an observer in the foreground until a signal or a fatal error. */
import { flushCompileCache } from 'node:module';
import { readObserverConfig, sampleObserverConfig } from '../../server/observer/config.ts';
import type { CliCommand } from '../cli-command.ts';
import { configToRun, type ProgramOptions, withProgramOptions } from '../options/program-options.ts';

export function addObserver(program: CliCommand): void {
  withProgramOptions(program.command('observer'), 'observer')
    .option('--json', 'print one line of JSON when ready')
    .description('Run an observer, the third party that automatic failover between two sites needs')
    .examples('observer --sample > observer.yaml', 'observer --config observer.yaml')
    .run(async (output, options: ProgramOptions) => {
      const config = await configToRun(output, options, 'observer', sampleObserverConfig, readObserverConfig);
      if (config === undefined) return 0;
      const { startObserver } = await import('../../server/observer/compose.ts');
      const { announcement, ended } = await startObserver(config);
      const { address, httpAddress, secretFile } = announcement;
      output.result(
        { ok: true, ready: true, ...announcement },
        `ready: sites on ${address}, status on ${httpAddress}`,
      );
      const reachable = address.replace(/^(0\.0\.0\.0|\[::\]):/, 'HOST:');
      output.note([
        `To use it, copy ${secretFile} to either site, and run there:`,
        `  obstandby auto-failover enable --observer ${reachable} --secret-file observer.secret --others leave --plan`,
      ]);
      // Write the compile cache now, so that the next start is fast even after SIGKILL.
      setImmediate(() => flushCompileCache());
      return ended;
    });
}
