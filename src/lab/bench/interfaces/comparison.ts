/** Times one piece of work on obstandby and on its peer, in turns, and reports medians and ranges. */
import { isDeepStrictEqual } from 'node:util';
import { type BenchContext, collectRounds, type Figures, median, secondsOf } from '../bench.ts';

export interface Workload {
  /** The timed work. */
  run(): Promise<unknown>;
  /** Reads what the work has written, after the timing. It gets the result of `run`, and replaces it. */
  readonly effect?: ((result: unknown) => Promise<unknown>) | undefined;
}

export interface Comparison {
  readonly work: string;
  readonly through: 'mysql' | 'libsql' | 'command';
  /** The size of the input, or the number of clients. */
  readonly variant: string;
  /** The operations in one run. Times are divided by it. */
  readonly operations: number;
  /** The highest ratio that meets the target. */
  readonly target?: number | undefined;
  readonly ours: Workload;
  readonly peer?: Workload | undefined;
}

type Spread = Record<'median' | 'min' | 'max', number>;

export interface Outcome extends Pick<Comparison, 'work' | 'through' | 'variant' | 'target'> {
  readonly ms: Spread;
  readonly peerMs?: Spread;
  /** Of each round's own ratio. */
  readonly ratio?: Spread;
  /** The rounds, the warm-up included, in which the two sides had different results. */
  readonly wrongResults: number;
}

const spreadOf = (values: readonly number[]): Spread => ({
  median: median(values),
  min: Math.min(...values),
  max: Math.max(...values),
});

async function timeRun(side: Workload, operations: number): Promise<{ ms: number; result: unknown }> {
  let result: unknown;
  const seconds = await secondsOf(async () => {
    result = await side.run();
  });
  return { ms: (1_000 * seconds) / operations, result: side.effect ? await side.effect(result) : result };
}

/** A warm-up precedes the rounds, except with `--small`. The sides take turns going first. */
export async function measureComparison(context: BenchContext, comparison: Comparison): Promise<Outcome> {
  const { ours, peer, operations, ...labels } = comparison;
  const title = `${labels.work}, ${labels.through}, ${labels.variant}`;
  let wrongResults = 0;
  const runRound = async (round: number): Promise<Figures> => {
    const before = peer && round % 2 === 0 ? await timeRun(peer, operations) : undefined;
    const { ms, result } = await timeRun(ours, operations);
    if (peer === undefined) return { ms };
    const theirs = before ?? (await timeRun(peer, operations));
    if (!isDeepStrictEqual(result, theirs.result)) {
      wrongResults += 1;
      context.note(`${title}: the result differs from the peer's`);
    }
    return { ms, peerMs: theirs.ms, ratio: ms / theirs.ms };
  };
  if (!context.small) await runRound(-1);
  const rounds = await collectRounds(context, title, runRound, context.small ? 1 : context.rounds);
  const spreads = (name: string): Spread => spreadOf(rounds.map(round => round[name] ?? Number.NaN));
  const compared = peer && { peerMs: spreads('peerMs'), ratio: spreads('ratio') };
  return { ...labels, ms: spreads('ms'), ...compared, wrongResults };
}

const missesTarget = ({ ratio, target }: Outcome): boolean =>
  ratio !== undefined && target !== undefined && ratio.median > target;

/** The counts that the goals judge, and figures such as `batch.libsql.large.ratio.median`. */
export function figuresOf(outcomes: readonly Outcome[]): Figures {
  const figures: Figures = {
    compared: outcomes.filter(({ ratio }) => ratio !== undefined).length,
    wrongResults: outcomes.reduce((sum, { wrongResults }) => sum + wrongResults, 0),
    missedTargets: outcomes.filter(missesTarget).length,
  };
  for (const { work, through, variant, ms, peerMs, ratio } of outcomes)
    for (const [figure, spread] of Object.entries({ ms, peerMs, ratio }))
      for (const [statistic, value] of Object.entries<number>(spread ?? {}))
        figures[[work, through, variant, figure, statistic].join('.')] = value;
  return figures;
}

const digits = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

function cellOf(spread: Spread | undefined): string {
  if (spread === undefined) return '–';
  const middle = digits.format(spread.median);
  if (spread.min === spread.max) return middle;
  return `${middle} (${digits.format(spread.min)} to ${digits.format(spread.max)})`;
}

/** A Markdown table with aligned columns. */
export function tableOf(outcomes: readonly Outcome[]): string {
  const header = ['Work', 'Through', 'Variant', 'obstandby, ms', 'Peer, ms', 'Ratio', 'Target'];
  const rows = outcomes.map(outcome => [
    outcome.work,
    outcome.through,
    outcome.variant,
    ...[outcome.ms, outcome.peerMs, outcome.ratio].map(cellOf),
    `${outcome.target ?? '–'}${missesTarget(outcome) ? ', missed' : ''}`,
  ]);
  const widths = header.map((title, at) => Math.max(title.length, ...rows.map(row => row[at]?.length ?? 0)));
  return [header, widths.map(width => '-'.repeat(width)), ...rows]
    .map(row => `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(' | ')} |`)
    .join('\n');
}
