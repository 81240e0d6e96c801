/** What the clients of a run were told, and the invariants K8 to K10 that a plain SQLite file checks. */
import { isDeepStrictEqual } from 'node:util';
import Database from 'better-sqlite3';

/** The column names, then the rows. Every cell is text. A write has no result. */
export type Result = readonly (readonly string[])[];

export interface Step {
  readonly sql: string;
  readonly result?: Result;
  /** A write leaves this number in `entry`, whose row ids give the order of the commits. */
  readonly token?: number;
}

/** Acknowledged statements that the client takes to have happened together. */
export interface Unit {
  readonly client: string;
  readonly steps: readonly Step[];
  readonly end: 'committed' | 'unknown';
}

export const schema = [
  'CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER, token INTEGER, pad BLOB)',
  'CREATE TABLE entry (id INTEGER PRIMARY KEY, token INTEGER)',
  `CREATE TRIGGER logged AFTER UPDATE ON account BEGIN
    SELECT RAISE(ROLLBACK, 'overdrawn') WHERE new.balance < 0;
    INSERT INTO entry (token) VALUES (new.token); END`,
  'INSERT INTO account (id, balance) VALUES (1, 100), (2, 100), (3, 100)',
  'CREATE TABLE shape (c1 INTEGER, c2 INTEGER, c3 INTEGER)',
  'INSERT INTO shape VALUES (1, 2, 3)',
];

export const readShape = 'SELECT * FROM shape';
export const readAccounts = 'SELECT id, balance FROM account ORDER BY id';

export class History {
  readonly units: Unit[] = [];
  /** What the file gives for `readShape` after each change of that table. */
  readonly shapes: Result[];
  /** The number of changes that have been acknowledged. One more may be under way. */
  shapeVersion = 0;
  readonly #file = new Database(':memory:');

  constructor() {
    for (const sql of schema) this.#file.exec(sql);
    this.shapes = [this.#read(readShape)];
  }

  /** `apply` returns false if the tenant has refused the change. */
  async changeShape(sql: string, apply: () => Promise<boolean>): Promise<void> {
    this.#file.exec(`BEGIN; ${sql}`);
    this.shapes.push(this.#read(readShape));
    const isApplied = await apply();
    this.#file.exec(isApplied ? 'COMMIT' : 'ROLLBACK');
    if (isApplied) this.shapeVersion++;
    else this.shapes.pop();
  }

  /** `since`: the version when the reader's transaction began. */
  checkShape(client: string, result: Result, since: number): void {
    if (!this.shapes.slice(since).some(shape => isDeepStrictEqual(shape, result)))
      throw new Error(`K10: ${client} read ${JSON.stringify(result)}, which the table did not hold then`);
  }

  /** `tokens` and `accounts` are what the tenant has in the end. */
  check(tokens: readonly number[], accounts: Result): void {
    const positions = new Map(tokens.map((token, position) => [token, position]));
    if (positions.size < tokens.length) throw new Error(`K8: a write is stored twice: ${tokens.join()}`);
    const writers: { unit: Unit; position: number }[] = [];
    let readers: Unit[] = [];
    for (const unit of this.units) {
      const kept = keptTokens(unit.steps);
      const missing = kept.filter(token => !positions.has(token));
      if (unit.end === 'unknown' && missing.length === kept.length) continue;
      if (missing.length > 0)
        throw new Error(`K8: ${unit.client} committed ${kept.join()}, and ${missing.join()} is not stored`);
      if (kept.length === 0) readers.push(unit);
      else writers.push({ unit, position: positions.get(kept[0]) });
      for (const token of kept) positions.delete(token);
    }
    if (positions.size > 0)
      throw new Error(`K8: ${[...positions.keys()].join()} was refused or rolled back, and is stored`);

    const placeReaders = (): void => {
      readers = readers.filter(unit => this.#replay(unit, 'ROLLBACK') !== undefined);
    };
    placeReaders();
    for (const { unit } of writers.sort((one, other) => one.position - other.position)) {
      const difference = this.#replay(unit, 'COMMIT');
      if (difference !== undefined) throw new Error(`K9: ${unit.client} ${difference}`);
      placeReaders();
    }
    if (readers.length > 0)
      throw new Error(`K9: no state gives the results of ${JSON.stringify(readers[0])}`);
    const serial = this.#read('SELECT token FROM entry ORDER BY id').slice(1).flat().map(Number);
    if (!isDeepStrictEqual([serial, this.#read(readAccounts)], [tokens, accounts]))
      throw new Error(`K9: no serial order gives ${tokens.join()} and ${JSON.stringify(accounts)}`);
  }

  close(): void {
    this.#file.close();
  }

  /** Returns the first result that differs. */
  #replay({ steps }: Unit, end: 'COMMIT' | 'ROLLBACK'): string | undefined {
    this.#file.exec('BEGIN');
    try {
      for (const { sql, result } of steps) {
        const plain = sql.replace(' FOR UPDATE', '');
        if (result === undefined) this.#file.exec(plain);
        else if (!isDeepStrictEqual(result, this.#read(plain)))
          return `got ${JSON.stringify(result)} from ${sql}, and the file ${JSON.stringify(this.#read(plain))}`;
      }
      return undefined;
    } finally {
      this.#file.exec(end);
    }
  }

  #read(sql: string): Result {
    // SQLite prepares a statement again at its first step, so only then are its columns current.
    const statement = this.#file.prepare(sql).raw();
    const rows = (statement.all() as unknown[][]).map(row => row.map(String));
    return [statement.columns().map(({ name }) => name), ...rows];
  }
}

/** The writes that no ROLLBACK TO has undone. All savepoints have one name. */
function keptTokens(steps: readonly Step[]): number[] {
  const tokens: number[] = [];
  const marks: number[] = [];
  for (const { sql, token } of steps) {
    if (token !== undefined) tokens.push(token);
    else if (sql.startsWith('SAVEPOINT')) marks.push(tokens.length);
    else if (sql.startsWith('RELEASE')) marks.pop();
    else if (sql.startsWith('ROLLBACK TO')) tokens.length = marks.at(-1) ?? tokens.length;
  }
  return tokens;
}
