/**
 * Uses SQLite's query plan to detect potentially unbounded statements: those whose cost is a product of
 * tables that are not tiny, or has no bound at all. A wrong guess in either direction costs only a short
 * delay.
 */
import { apparentScans } from '../builtins/vectors/search.ts';
import type { Connection } from './pages/connection.ts';

const combining = /\bwith\b|\bjoin\b|\bfrom\b[^()]*,|(?:\bfrom|^\s*update)\b[\s\S]*\bfrom\b/i;
const inserting = /^\s*(?:insert|replace|create)\b/i;
const selecting = /\bselect\b/i;
const endsWithEquality = /\bwhere\s+[\w."`]+\s*=\s*(?:\?|\d+|'[^']*')\s*$/i;

/** A guess: rows are rarely shorter than a hundredth of a page. */
const rowsPerPage = 50;
/** Scanning this many rows takes a few tenths of a second. */
const shortReadRows = 10_000_000;

const readsTables = (sql: string): boolean => !inserting.test(sql) || selecting.test(sql);

/** Only such a text, or one that names a view, can have a plan with more than one loop. */
export const mayCombineTables = (sql: string): boolean => readsTables(sql) && combining.test(sql);

/** False for the commonest statements, which insert values or look up a key. */
export const mayScan = (sql: string): boolean => readsTables(sql) && !endsWithEquality.test(sql);

/** The loops of a plan, which may multiply each other. */
export interface Loops {
  /** The number of loops over whole tables; infinite for recursion. */
  readonly scans: number;
  /** The number of loops over part of an index. */
  readonly searches: number;
}

/** `sql` must be valid on `connection` and accept `bound`, whose values do not affect the plan. */
export function loopsOf(connection: Connection, sql: string, bound: readonly unknown[]): Loops {
  const plan = connection.prepare(`EXPLAIN QUERY PLAN ${sql}`).all(bound) as readonly {
    readonly detail: string;
  }[];
  const count = (step: RegExp): number => plan.filter(({ detail }) => step.test(detail)).length;
  const scans = count(/^SCAN (?!CONSTANT ROW)/) - apparentScans(plan.map(({ detail }) => detail));
  return {
    scans: count(/^RECURSIVE STEP/) > 0 ? Number.POSITIVE_INFINITY : scans,
    searches: count(/^SEARCH (?!.*\(rowid=\?\))/),
  };
}

/** Whether so many passes over a database of this size may take long. */
export const mayTakeLong = (passes: number, databasePages: number): boolean =>
  passes > 1 && (Math.max(1, databasePages) * rowsPerPage) ** passes > shortReadRows;
