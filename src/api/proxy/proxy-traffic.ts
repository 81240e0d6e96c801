/** The traffic records of proxies, and their sums over workers, minutes or proxies. Pure. */
import { z } from 'zod';

export const trafficEntriesMax = 200;

const text = z.string().max(1_000);
const amount = z.number().min(0);
const list = <Shape extends z.ZodRawShape>(shape: Shape) => z.array(z.object(shape)).max(trafficEntriesMax);

/** Times are milliseconds since 1970. A tenant is empty if the client had not logged in. */
export const trafficSchema = z.object({
  /** The statements by total time, highest first. */
  digests: list({
    tenant: text,
    digest: text,
    count: amount,
    failed: amount,
    slow: amount,
    totalMs: amount,
    maxMs: amount,
  }),
  /** The slow and the failed ones, newest first; `error` is a MySQL error number. */
  requests: list({
    time: amount,
    proxy: text,
    tenant: text,
    connection: amount,
    server: text.nullable(),
    digest: text,
    ms: amount,
    error: amount.nullable(),
  }),
  /** The reasons of all disconnects, most frequent first. */
  reasons: list({ tenant: text, reason: text, count: amount }),
  /** The disconnects, newest first, without the clients that quit. */
  disconnects: list({
    time: amount,
    proxy: text,
    tenant: text,
    connection: amount,
    client: text,
    reason: text,
  }),
});
export type Traffic = z.output<typeof trafficSchema>;

const loadSchema = z.object({
  statements: amount,
  failed: amount,
  slow: amount,
  /** The time from receiving each statement to the end of its response. */
  totalMs: amount,
  connections: amount,
});
export type Load = z.output<typeof loadSchema>;

/** The load in the minute that starts at `time`, of which `seconds` were observed. `sessions` is the peak. */
export const loadPointSchema = loadSchema.extend({ time: amount, seconds: amount, sessions: amount });
export type LoadPoint = z.output<typeof loadPointSchema>;

export const noLoad = (): Load => ({ statements: 0, failed: 0, slow: 0, totalMs: 0, connections: 0 });

export const addLoad = (one: Load, other: Load): Load => ({
  statements: one.statements + other.statements,
  failed: one.failed + other.failed,
  slow: one.slow + other.slow,
  totalMs: one.totalMs + other.totalMs,
  connections: one.connections + other.connections,
});

export const mergeLoad = (points: readonly LoadPoint[]): LoadPoint[] =>
  combine(
    points,
    ({ time }) => String(time),
    (one, other) => ({
      ...addLoad(one, other),
      time: one.time,
      seconds: Math.max(one.seconds, other.seconds),
      sessions: one.sessions + other.sessions,
    }),
  ).sort((one, other) => one.time - other.time);

/** Keeps the first entries of each list. `tenant` limits the result to one tenant. */
export function mergeTraffic(all: readonly Traffic[], tenant: string | null = null): Traffic {
  const gather = <Entry extends { tenant: string }>(listOf: (traffic: Traffic) => Entry[]): Entry[] =>
    all.flatMap(listOf).filter(entry => tenant === null || entry.tenant === tenant);
  const digests = combine(
    gather(each => each.digests),
    entry => `${entry.tenant} ${entry.digest}`,
    (one, other) => ({
      ...one,
      count: one.count + other.count,
      failed: one.failed + other.failed,
      slow: one.slow + other.slow,
      totalMs: one.totalMs + other.totalMs,
      maxMs: Math.max(one.maxMs, other.maxMs),
    }),
  );
  const reasons = combine(
    gather(each => each.reasons),
    entry => `${entry.tenant} ${entry.reason}`,
    (one, other) => ({ ...one, count: one.count + other.count }),
  );
  const requests = gather(each => each.requests);
  const disconnects = gather(each => each.disconnects);
  return {
    digests: highest(digests, 'totalMs'),
    requests: highest(requests, 'time'),
    reasons: highest(reasons, 'count'),
    disconnects: highest(disconnects, 'time'),
  };
}

function combine<Entry>(
  entries: readonly Entry[],
  keyOf: (entry: Entry) => string,
  add: (one: Entry, other: Entry) => Entry,
): Entry[] {
  const sums = new Map<string, Entry>();
  for (const entry of entries) {
    const key = keyOf(entry);
    const sum = sums.get(key);
    sums.set(key, sum === undefined ? entry : add(sum, entry));
  }
  return [...sums.values()];
}

const highest = <Key extends string, Entry extends Record<Key, number>>(
  entries: Entry[],
  key: Key,
): Entry[] => entries.sort((one, other) => other[key] - one[key]).slice(0, trafficEntriesMax);
