/**
 * `obstandby bench <name>`: runs one benchmark. Progress goes to standard error, and the report is one line
 * of JSON.
 */
import { tmpdir } from 'node:os';
import type { CliCommand } from '../cli-command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { table } from '../output.ts';

const usualRounds = 5;

interface BenchOptions {
  readonly rounds?: string;
  readonly long?: boolean;
  readonly directory?: string;
  readonly small?: boolean;
  readonly minutes?: string;
  readonly tenants?: string;
  readonly idle?: string;
  readonly size?: string;
  readonly keep?: string;
  readonly only?: string;
  readonly singleServer?: boolean;
  readonly correctnessOnly?: boolean;
}

function numberOf(flag: string, text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value >= 0) return value;
  throw usageError(`${flag} must be a non-negative number, not '${text}'`);
}

function integerOf(flag: string, text: string | undefined, min: 0 | 1): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d{1,9}$/.test(text) && Number(text) >= min) return Number(text);
  throw usageError(`${flag} must be a ${min === 0 ? 'non-negative' : 'positive'} integer, not '${text}'`);
}

function selectedParts(text: string, bench: string, parts: readonly string[] | undefined): string[] {
  if (parts === undefined) throw usageError(`the benchmark '${bench}' has no parts that --only could select`);
  const names = text.split(',').map(name => name.trim());
  const unknown = names.find(name => !parts.includes(name));
  if (unknown === undefined) return names;
  throw usageError(`--only must name some of ${parts.join(', ')}, not '${unknown}'`);
}

export function addBench(program: CliCommand): void {
  program
    .command('bench')
    .argument('[name]', 'benchmark to run; omit it to list the benchmarks')
    .option('--long', 'take more and longer samples (without it, a benchmark takes a few minutes)')
    .option(
      '--rounds <n>',
      `rounds per figure (default: ${usualRounds}; without --long, fewer for the slower benchmarks)`,
    )
    .option('--directory <dir>', 'directory on the disk to measure (default: the temporary directory)')
    .option('--small', 'commit: use one server instead of three; most others: only check that it runs')
    .option(
      '--minutes <n>',
      'rto: length of the full-load phase (default: 1; 10 with --long); fleet: length of the idle phase',
    )
    .option(
      '--tenants <n>',
      'day, fleet, flush, cluster, pair: number of tenants (default: 200 for day, 100 for flush, 5000 for fleet --long, otherwise 50)',
    )
    .option(
      '--idle <n>',
      'cluster, pair: cold tenants beside the busy ones (default: 20 for cluster, 0 for pair)',
    )
    .option(
      '--size <MiB>',
      'cluster, pair, move: size of each busy tenant (default: 100 for move, otherwise 0)',
    )
    .option('--keep <dir>', 'fleet: keep the tenants in this directory, and reuse them in later runs')
    .option(
      '--only <names>',
      'interfaces, cluster, pair: run only these kinds of work, events or sides, separated by commas',
    )
    .option('--single-server', 'fleet: give the primary site one server instead of three, and no archive')
    .option(
      '--correctness-only',
      'exit with 1 only if a correctness gate fails, such as a lost commit, and not for a missed speed target',
    )
    .option('--json', 'print only JSON on standard output')
    .description('Run a benchmark on this machine, or list the benchmarks')
    .examples(
      'bench day',
      'bench commit --json',
      'bench commit --small',
      'bench interfaces --only point-read,batch',
      'bench cluster --only restart --idle 950 --rounds 1',
      'bench pair --only kill,freeze,obstandby',
      'bench rto --long',
      'bench fleet --correctness-only',
    )
    .run(async (output, name: string | undefined, options: BenchOptions) => {
      const { benches } = await import('../../lab/bench/registry.ts');
      const { runBench } = await import('../../lab/bench/bench.ts');
      if (name === undefined) {
        const rows = benches.map(bench => [bench.name, bench.description, JSON.stringify(bench.goals)]);
        output.result(
          benches.map(({ name: bench, goals }) => ({ bench, goals })),
          table(['BENCH', 'DESCRIPTION', 'GOALS'], rows),
        );
        return exitCodes.done;
      }
      const bench = benches.find(candidate => candidate.name === name);
      if (bench === undefined) throw usageError(`unknown benchmark '${name}'`);
      const long = options.long === true;
      const defaultRounds = long ? usualRounds : (bench.shortRounds ?? usualRounds);
      const minutes = options.minutes === undefined ? null : numberOf('--minutes', options.minutes);
      const report = await runBench(bench, {
        note: text => console.error(text),
        rounds: integerOf('--rounds', options.rounds, 1) ?? defaultRounds,
        directory: options.directory ?? tmpdir(),
        small: options.small === true,
        long,
        minutes,
        tenants: integerOf('--tenants', options.tenants, 1) ?? null,
        idle: integerOf('--idle', options.idle, 0),
        sizeMiB: integerOf('--size', options.size, 0),
        keep: options.keep,
        only: options.only === undefined ? undefined : selectedParts(options.only, name, bench.parts),
        singleServer: options.singleServer,
        correctnessOnly: options.correctnessOnly,
      });
      console.log(JSON.stringify(report));
      return report.ok ? exitCodes.done : exitCodes.failed;
    });
}
