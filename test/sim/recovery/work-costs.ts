/**
 * What each kind of work costs, in milliseconds of CPU time. `meter-table.ts` writes `work-costs.json` from a
 * run of real servers, and `README.md` describes that run. Do not adjust a figure by hand.
 */
import { must } from '../../../src/base/assert.ts';
import table from './work-costs.json' with { type: 'json' };

export const { startMs, messageMsPerByte } = table;

/** A fleet with fewer than 50 busy tenants is a scale model. */
export const scaleOf = (busy: number): number => busy / 50;

const eventMs = (kind: string): number =>
  must(table.eventMs[kind] ?? table.eventMs[kind.split(' ')[0]], `the cost of ${kind}`);

/** On the main thread. */
export const costOf = (kind: string): number => eventMs(kind.replace('sqlite', 'reply'));

/** On the thread or in the process that does the work. */
export const helperCostOf = (kind: string): number =>
  kind.startsWith('sqlite') ? eventMs(kind) : table.helperMs[kind === 'archive' ? kind : 'file'];

/** A thread is slow until V8 has compiled its code. `workMs` is what it has done since its start. */
export const warmUpFactor = (workMs: number): number =>
  table.warmUp.find(({ belowMs }) => workMs < belowMs)?.factor ?? 1;
