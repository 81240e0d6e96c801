/**
 * The benchmark framework. Figures are medians of interleaved rounds, and each ratio compares with a baseline
 * measured in the same run on the same machine. A goal is either a correctness gate, which must hold on any
 * machine, or a speed target, which depends on the hardware. The report judges the two kinds separately.
 */
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { ChildProcesses, interruptible, removeDirectory } from '../interruption.ts';
import { type Machine, measureMachine } from './machine.ts';

export type Figures = Record<string, number>;

interface Goal {
  readonly atLeast?: number;
  readonly atMost?: number;
  /** The figure is left out if a tool for it is missing, or if `--only` does not select it. */
  readonly optional?: true;
  /** The goal applies from this many tenants. With fewer, a server's fixed cost dominates. */
  readonly fromTenants?: number;
  /** A correctness gate. Any other goal is a target for speed or for the use of resources. */
  readonly gate?: true;
}

/** The gate for a count of things that must never happen, such as lost commits. */
export const mustBeZero: Goal = { atMost: 0, gate: true };

export interface BenchContext {
  note(text: string): void;
  readonly rounds: number;
  /** Takes more and longer samples. Otherwise the benchmark takes a few minutes. */
  readonly long: boolean;
  readonly directory: string;
  readonly small: boolean;
  /** The length of the timed phase. Null selects the benchmark's default. */
  readonly minutes: number | null;
  readonly tenants: number | null;
  /** Tenants without a client, beside the busy ones. */
  readonly idle?: number | undefined;
  readonly sizeMiB?: number | undefined;
  /** A directory in which the data that was set up outlasts the run. */
  readonly keep?: string | undefined;
  readonly singleServer?: boolean | undefined;
  /** The selected `parts`. Undefined selects all. */
  readonly only?: readonly string[] | undefined;
  /** A missed speed target does not fail the run. */
  readonly correctnessOnly?: boolean | undefined;
}

export interface Bench {
  readonly name: string;
  readonly description: string;
  readonly goals: Readonly<Record<string, Goal>>;
  /** The goals with `--small`, if that measures something else. */
  readonly smallGoals?: Readonly<Record<string, Goal>>;
  /** The rounds without `--long` or `--rounds`, if the usual number would take too long. */
  readonly shortRounds?: number;
  /** The names that `--only` can select. */
  readonly parts?: readonly string[];
  readonly run: (context: BenchContext) => Promise<Figures>;
}

interface Verdict {
  readonly ok: boolean;
  /** The names of the figures that missed their goals. */
  readonly missed: readonly string[];
}

export interface BenchReport {
  readonly bench: string;
  readonly figures: Readonly<Record<string, number>>;
  readonly goals: Readonly<Record<string, Goal>>;
  /** Decides the exit code: both verdicts, or with `correctnessOnly` the first. */
  readonly ok: boolean;
  readonly correctness: Verdict;
  readonly speed: Verdict;
  readonly machine: Machine;
}

/**
 * Works in a new directory below `context.directory`. After an error or a failed run, only the logs stay
 * there. An interrupted run leaves nothing.
 */
export async function runBench(bench: Bench, context: BenchContext): Promise<BenchReport> {
  const directory = mkdtempSync(join(context.directory, 'obstandby-bench-'));
  let report: BenchReport | undefined;
  using children = new ChildProcesses();
  try {
    report = await interruptible(
      () => measureBench(bench, { ...context, directory }),
      () => children.end().then(() => removeDirectory(directory)),
    );
    for (const line of verdictLines(report)) context.note(line);
    return report;
  } finally {
    const outcome = report === undefined ? 'failed' : 'missed a goal';
    if (report?.ok !== true && keepOnlyLogs(directory))
      context.note(`The benchmark ${outcome}. Its logs are in ${directory}`);
    else rmSync(directory, { recursive: true, force: true });
  }
}

/** Deletes the data, which can take gigabytes. Returns whether any log remains. */
export function keepOnlyLogs(directory: string): boolean {
  // The clean-up after a signal may have come first.
  if (!existsSync(directory)) return false;
  let hasLog = false;
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory() ? keepOnlyLogs(path) : path.endsWith('.log')) hasLog = true;
    else rmSync(path, { recursive: true, force: true });
  }
  return hasLog;
}

async function measureBench(bench: Bench, context: BenchContext): Promise<BenchReport> {
  const machine = await measureMachine(context.directory);
  const measured = await bench.run(context);
  const figures = Object.fromEntries(Object.entries(measured).map(([name, value]) => [name, rounded(value)]));
  const goals = context.small ? (bench.smallGoals ?? bench.goals) : bench.goals;
  const [correctness, speed] = [judge(figures, goals, true), judge(figures, goals, false)];
  const ok = correctness.ok && (speed.ok || context.correctnessOnly === true);
  return { bench: bench.name, figures, goals, ok, correctness, speed, machine };
}

function goalsOfKind(goals: BenchReport['goals'], isGate: boolean): [string, Goal][] {
  return Object.entries(goals).filter(([, goal]) => (goal.gate === true) === isGate);
}

function judge(figures: BenchReport['figures'], goals: BenchReport['goals'], isGate: boolean): Verdict {
  const missed = goalsOfKind(goals, isGate)
    .filter(
      ([name, goal]) => (figures['tenants'] ?? 0) >= (goal.fromTenants ?? 0) && !meets(figures[name], goal),
    )
    .map(([name]) => name);
  return { ok: missed.length === 0, missed };
}

function verdictLines({ figures, goals, correctness, speed }: BenchReport): string[] {
  const describe = (name: string): string => {
    const { atLeast, atMost } = goals[name] ?? {};
    const bound = atLeast === undefined ? `at most ${atMost}` : `at least ${atLeast}`;
    return `${name} is ${figures[name] ?? 'missing'} (goal: ${bound})`;
  };
  const line = (title: string, { ok, missed }: Verdict, isGate: boolean): string => {
    if (goalsOfKind(goals, isGate).length === 0) return `${title}: this run has no such goal`;
    if (ok) return `${title}: ${figures['compared'] === 0 ? 'nothing was compared' : 'passed'}`;
    return `${title}: ${isGate ? 'FAILED' : 'missed'}: ${missed.map(describe).join('; ')}`;
  };
  return [line('Correctness', correctness, true), line('Speed', speed, false)];
}

function meets(value: number | undefined, goal: Goal): boolean {
  if (value === undefined) return goal.optional === true;
  return (
    value >= (goal.atLeast ?? Number.NEGATIVE_INFINITY) && value <= (goal.atMost ?? Number.POSITIVE_INFINITY)
  );
}

const rounded = (value: number): number =>
  Math.abs(value) >= 100 ? Math.round(value) : Number(value.toPrecision(4));

/** Of an even number of values, the mean of the middle two, so that neither side of a comparison gains. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2;
}

/** `share` from 0 to 1; NaN for an empty list. */
export function percentile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? Number.NaN;
}

/** Returns the figures of each round. */
export async function collectRounds<Round extends Figures>(
  context: BenchContext,
  title: string,
  measure: (round: number) => Round | Promise<Round>,
  count = context.rounds,
): Promise<Round[]> {
  const rounds: Round[] = [];
  while (rounds.length < count) {
    const figures = await measure(rounds.length);
    rounds.push(figures);
    const texts = Object.entries(figures).map(([name, value]) => `${name} ${rounded(value)}`);
    context.note(`${title}, round ${rounds.length}: ${texts.join(', ')}`);
  }
  return rounds;
}

/** Returns the median of each figure. */
export async function measureRounds<Round extends Figures>(
  ...parameters: Parameters<typeof collectRounds<Round>>
): Promise<Round> {
  const rounds: Figures[] = await collectRounds(...parameters);
  return Object.fromEntries(
    Object.keys(rounds[0] ?? {}).map(name => [name, median(rounds.map(round => round[name] ?? Number.NaN))]),
  ) as Round;
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return (performance.now() - started) / 1_000;
}
