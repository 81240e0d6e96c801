/**
 * Gives the modifiers 'localtime' and 'utc' the zone that the tenant stores. SQLite takes that of the
 * process, which may differ between sites. So the connections of a tenant with a zone get their own date
 * functions, which replace each such modifier with its offset and leave all the rest to SQLite's.
 */
import Database from 'better-sqlite3';
import type { Cell } from '../../base/cell.ts';
import { offsetMs } from '../../builtins/functions/moment-conversions.ts';
import type { Connection } from '../pages/connection.ts';

const dateFunctions = ['date', 'time', 'datetime', 'julianday', 'unixepoch', 'strftime'] as const;

/** SQLite takes the rules of a year near 2000 for a time outside this range. */
const zoneRulesEndMs = Date.UTC(2038, 0, 18);

/** A thread's connection that still has SQLite's functions, and its statements by their text. */
let plain: Connection | undefined;
const calls = new Map<string, Database.Statement>();

function callSqlite(name: string, args: readonly Cell[]): Cell {
  const sql = `SELECT ${name}(${args.map(() => '?').join()})`;
  plain ??= new Database(':memory:');
  const statement = calls.get(sql) ?? plain.prepare(sql).pluck().safeIntegers();
  calls.set(sql, statement);
  return statement.get(args) as Cell;
}

function localOffsetMs(zone: string, ms: number): number {
  if (ms >= 0 && ms <= zoneRulesEndMs) return offsetMs(zone, ms);
  const time = new Date(ms);
  return offsetMs(zone, time.setUTCFullYear(2_000 + (time.getUTCFullYear() % 4)));
}

/** The offset that takes a local time to UTC. It guesses as often as SQLite does, which matters in a gap. */
function utcOffsetMs(zone: string, localMs: number): number {
  let offset = 0;
  for (let guess = 0; guess < 3; guess++) offset = -localOffsetMs(zone, localMs + offset);
  return offset;
}

const wordOf = (value: Cell | undefined): string => (typeof value === 'string' ? value.toLowerCase() : '');

export class LocalTime {
  readonly #connection: Connection;
  #zone: string | undefined;
  #isZoneRead = false;
  #hasFunctions = false;
  #now: string | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Call after a schema change. A new zone comes in a new table. */
  forget(): void {
    this.#isZoneRead = false;
  }

  /** Call before a statement is prepared or run. As in SQLite, 'now' is the same throughout it. */
  beginStatement(): void {
    this.#now = undefined;
    if (!this.#isZoneRead) this.#readZone();
    this.#isZoneRead = true;
  }

  #readZone(): void {
    const valueOf = (sql: string): unknown => this.#connection.prepare(sql).pluck().get();
    const isStored = valueOf("SELECT 1 FROM sqlite_schema WHERE name = '__obs_local_zone'") !== undefined;
    this.#zone = isStored ? String(valueOf('SELECT name FROM __obs_local_zone')) : undefined;
    if (!isStored || this.#hasFunctions) return;
    this.#hasFunctions = true;
    // An index or a generated column may call them.
    const options = { varargs: true, safeIntegers: true, deterministic: true };
    for (const name of dateFunctions)
      this.#connection.function(name, options, (...args: Cell[]) =>
        callSqlite(
          name,
          name === 'strftime' ? [args[0] ?? null, ...this.#time(args.slice(1))] : this.#time(args),
        ),
      );
  }

  /** A time value and its modifiers, in a form that depends on neither the clock nor the zone. */
  #time([value = 'now', ...modifiers]: readonly Cell[]): Cell[] {
    const word = wordOf(value);
    const isPrecise = word === 'subsec' || word === 'subsecond';
    const first = word === 'now' || isPrecise ? (this.#now ??= new Date().toISOString()) : value;
    const time: Cell[] = [first];
    const zone = this.#zone;
    // SQLite ignores the modifier that asks for the kind of time that it already has.
    let kind = /:\d\d(\.\d+)?\s*(z|[+-]\d\d:\d\d)\s*$/.test(wordOf(first)) ? 'utc' : '';
    for (const modifier of modifiers) {
      const wanted = wordOf(modifier);
      if (zone === undefined || (wanted !== 'localtime' && wanted !== 'utc')) time.push(modifier);
      else if (wanted !== kind) {
        kind = wanted;
        const ms = Number(callSqlite('unixepoch', time)) * 1_000;
        time.push(`${(wanted === 'utc' ? utcOffsetMs : localOffsetMs)(zone, ms) / 1_000} seconds`);
      }
    }
    return isPrecise ? [...time, 'subsec'] : time;
  }
}
