/**
 * `node meter-table.ts DIRECTORY FROM` prints `work-costs.json` from the samples that `meter.ts` has written
 * since the time FROM, which leaves the setup out.
 *
 * It fits the CPU time in each sample as count × cost of the kind × factor for the thread's age. The time of
 * V8's helper threads is added to that of the main thread.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Sample, Sums } from './meter.ts';

const [directory = '', from = ''] = process.argv.slice(2);
/** The age of a thread is the cost of the work that it has done. */
const agesMs = [100, 300, 1_000, 3_000];
/** Rarer kinds count as others of their family. */
const countMin = 30;

const sum = <Item>(items: readonly Item[], of: (item: Item) => number): number =>
  items.reduce((total, item) => total + of(item), 0);

const minus = (now: object = {}, before: object = {}): Sums =>
  Object.fromEntries(
    Object.entries(now).map(([key, value]) => [key, Math.max(0, value - (before[key] ?? 0))]),
  );

function intervalsOf(file: string) {
  const lines = readFileSync(join(directory, file), 'utf8').split('\n').slice(0, -1);
  const samples: Sample[] = lines.map(line => JSON.parse(line));
  return samples.map(({ atMs, kinds, threadMs }, index) => {
    const before = samples[index - 1];
    const events = Object.keys(kinds).map(kind => ({ kind, ...minus(kinds[kind], before?.kinds[kind]) }));
    const threads = minus(threadMs, before?.threadMs);
    const share = 1 + (threads['V8Worker'] ?? 0) / sum(events, ({ ms }) => ms);
    const work = events.filter(({ kind, count }) => count > 0 && kind !== 'meter');
    return { isCounted: atMs >= Date.parse(from), threads, share, work, age: 0 };
  });
}

const files = readdirSync(directory);
// A proxy has no SQLite threads.
const isOfServer = (file: string): boolean =>
  files.filter(each => parseInt(each) === parseInt(file)).length > 1;
const threads = files
  .filter(isOfServer)
  .map(file => ({ isMain: file.endsWith('-0'), intervals: intervalsOf(file) }));
const counted = threads.flatMap(({ intervals }) => intervals.filter(({ isCounted }) => isCounted));
const all = counted.flatMap(interval =>
  interval.work.map(sums => ({ ...sums, ms: sums.ms * interval.share, interval })),
);
const countOf = (isChosen: (kind: string) => boolean): number =>
  sum(all, ({ kind, count }) => (isChosen(kind) ? count : 0));
const names = new Map(
  [...new Set(all.map(({ kind }) => kind))].map(kind => [
    kind,
    countOf(each => each === kind) >= countMin ? kind : kind.split(' ')[0],
  ]),
);
const nameOf = (kind: string): string => names.get(kind) ?? kind;
const rows = all.filter(({ kind }) => kind !== 'start');

/** By least squares, as a share of the cost of an empty message. */
function sharePerByte(): number {
  const messages = counted.flatMap(({ work }) => work.filter(({ kind }) => kind === 'message'));
  const mean = (key: keyof Sums): number =>
    sum(messages, each => each[key]) / sum(messages, each => each.count);
  const slope =
    (mean('bytesTimesMs') - mean('bytes') * mean('ms')) / (mean('bytesSquared') - mean('bytes') ** 2);
  return slope / (mean('ms') - slope * mean('bytes'));
}

const perByte = sharePerByte();
const unitsOf = ({ count, bytes }: Sums): number => count + bytes * perByte;
const eventMs: Record<string, number> = {};
const baseMs = (row: Sums & { kind: string }): number => unitsOf(row) * (eventMs[nameOf(row.kind)] ?? 0);
let factors = [...agesMs, Number.POSITIVE_INFINITY].map(() => 1);
for (let round = 0; round < 30; round++) {
  for (const [name, own] of Map.groupBy(rows, ({ kind }) => nameOf(kind)))
    eventMs[name] = sum(own, ({ ms }) => ms) / sum(own, row => unitsOf(row) * factors[row.interval.age]);
  for (const { intervals } of threads) {
    let ageMs = 0;
    for (const interval of intervals) {
      const workMs = sum(interval.work, baseMs);
      interval.age = agesMs.filter(limit => ageMs + workMs / 2 >= limit).length;
      ageMs += workMs;
    }
  }
  const ratios = factors.map((_, age) => {
    const own = rows.filter(({ interval }) => interval.age === age);
    return sum(own, ({ ms }) => ms) / sum(own, baseMs);
  });
  factors = ratios.map(ratio => ratio / ratios[agesMs.length]);
}

const started = threads.filter(({ intervals }) => intervals[0]?.isCounted);
const startMsOf = (areMain: boolean): number =>
  sum(
    started.flatMap(({ isMain, intervals }) => (isMain === areMain ? intervals : [])),
    ({ work, share }) => share * sum(work, ({ kind, ms }) => (kind === 'start' ? ms : 0)),
  ) / started.filter(({ isMain }) => isMain).length;
const helperMs = (thread: string, family: string): number =>
  sum(counted, ({ threads }) => threads[thread] ?? 0) / countOf(kind => kind.startsWith(family));

const table = {
  startMs: { main: startMsOf(true), workers: startMsOf(false) },
  warmUp: agesMs.map((belowMs, age) => ({ belowMs, factor: factors[age] })),
  messageMsPerByte: eventMs['message'] * perByte,
  helperMs: { file: helperMs('libuv-worker', 'file'), archive: helperMs('child', 'archive') },
  eventMs: Object.fromEntries(Object.entries(eventMs).sort(([one], [other]) => one.localeCompare(other))),
};
console.log(
  JSON.stringify(table, (_, value) => (typeof value === 'number' ? Number(value.toPrecision(3)) : value), 2),
);
