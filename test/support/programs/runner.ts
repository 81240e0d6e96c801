/**
 * Runs a program on MySQL and on a tenant. Each step must give MySQL's result, count and insert id, or an
 * error, and must leave the same tables. MySQL undoes a step that only the tenant fails, so the two go on
 * from the same state.
 */
import { isDeepStrictEqual } from 'node:util';
import { comparableRows, type Difference, hasOrder } from '../differential/comparison.ts';
import { documentedAs, examiningEveryRow, isFaultOfMysql, sortingGroups } from './known.ts';
import type { Sides } from './servers.ts';
import { isWrite, type Outcome } from './side.ts';

export interface Finding extends Difference {
  /** The steps that lead to it. The last one is `sql`. */
  readonly steps: readonly string[];
}

interface Report {
  /** The differences that the manual does not list. */
  readonly findings: Finding[];
  /** The errors of the steps that only the tenant fails. */
  readonly refusals: string[];
  /** The number of steps that both sides ran without an error. */
  compared: number;
}

const isQuery = (step: string): boolean => /^(\(?SELECT|WITH)/.test(step) && !isWrite(step);
/** Reading the tables costs more than most steps. If one of these did change a table, the next read shows it. */
const leavesTables = (step: string): boolean =>
  isQuery(step) || /^(BEGIN|START|SAVEPOINT|RELEASE|SET @|(CREATE|DROP) (.* )?(TRIGGER|VIEW) )/.test(step);
const mayLeaveGaps = (step: string): boolean =>
  isWrite(step) && /IGNORE|DUPLICATE|REPLACE|SELECT|\), \(|SET id = id/.test(step);

function differenceOf(kind: string, sql: string, mysql: unknown, ours: unknown): Difference | undefined {
  return isDeepStrictEqual(mysql, ours) ? undefined : { kind, sql, mysql, ours, warnings: [] };
}

/** Shows only the rows that the other side lacks, unless just their order or their number differs. */
function differenceOfRows(
  kind: string,
  sql: string,
  expected: Outcome,
  actual: Outcome,
): Difference | undefined {
  for (const [at, { statement, rows, columns }] of expected.results.entries()) {
    const [mysql, ours] = [rows, actual.results[at].rows].map(given =>
      comparableRows({ rows: given, columns }, hasOrder(statement)),
    );
    if (isDeepStrictEqual(mysql, ours)) continue;
    const without = (all, others) => all.filter(row => !others.some(other => isDeepStrictEqual(row, other)));
    const where = kind === 'values' ? kind : `${kind} of ${statement}`;
    return (
      differenceOf(where, sql, without(mysql, ours), without(ours, mysql)) ??
      differenceOf(where, sql, mysql, ours)
    );
  }
  return undefined;
}

class Run {
  readonly report: Report = { findings: [], refusals: [], compared: 0 };
  readonly #sides: Sides;
  readonly #steps: string[] = [];
  #tables: readonly string[] = [];

  constructor(sides: Sides) {
    this.#sides = sides;
  }

  /** False if the two sides no longer have the same state. */
  async take(step: string): Promise<boolean> {
    const [position, mysqlPosition] = [this.#sides.ours.position, this.#sides.mysql.position];
    const { difference: inResult, hasFailed } = await this.#compare(step);
    const difference = inResult ?? (leavesTables(step) ? undefined : await this.#compareTables(step));
    if (difference === undefined) {
      this.#steps.push(step);
      if (hasFailed ? !isQuery(step) : mayLeaveGaps(step) || step.startsWith('--')) await this.#alignIds();
      return true;
    }
    const finding = { ...difference, steps: [...this.#steps, step] };
    const isKnown =
      documentedAs(finding) !== undefined ||
      isFaultOfMysql(finding) ||
      (await this.#dependsOnPlan(finding, position)) ||
      (await this.#isHalfDoneInMysql(finding, mysqlPosition));
    if (!isKnown) this.report.findings.push(finding);
    return isQuery(step) && inResult !== undefined;
  }

  /** `position`: the tenant's, before the step. */
  async #dependsOnPlan(finding: Finding, position: number): Promise<boolean> {
    const scan = examiningEveryRow(finding);
    if (scan === undefined) return false;
    await this.#sides.ours.rewind(position);
    const [mysql, ours] = (await this.#runOnBoth(scan)).map(({ error }) => error);
    const isInvalid = (error = ''): boolean => /^(1292|1365|3156) /.test(error);
    return isInvalid(ours) ? isInvalid(mysql) : mysql === undefined && ours === undefined;
  }

  /**
   * For a single-byte client, MySQL may skip a trigger whose names are not ASCII, once a table that it writes
   * has been altered. It then keeps the statement's row, and reports that it has changed none.
   */
  async #isHalfDoneInMysql({ kind, mysql: rows }: Finding, position: number): Promise<boolean> {
    if (kind !== 'values' || rows[0]?.[0] !== '0 affected') return false;
    const { mysql } = this.#sides;
    const tables = async () =>
      (await mysql.read(this.#tables.map(name => `SELECT * FROM ${name} LIMIT 1000`).join('; '))).results.map(
        result => result.rows.length,
      );
    const after = await tables();
    await mysql.rewind(position);
    return !isDeepStrictEqual(after, await tables());
  }

  async #compare(step: string): Promise<{ difference?: Difference; hasFailed: boolean }> {
    const { mysql, ours } = this.#sides;
    const dumped = /^-- load the dump of (\w+)$/.exec(step)?.[1];
    if (dumped !== undefined) return { hasFailed: await this.#failsToLoad(dumped) };
    const position = mysql.position;
    const actual = await ours.run(step);
    // Undoing a step takes long, so MySQL does not run what the dialect refuses by name.
    const expected = actual.error?.startsWith('1235 ') ? { results: [] } : await mysql.run(step);
    if (actual.error === undefined) {
      if (expected.error !== undefined)
        return { difference: differenceOf('accepted', step, expected.error, null), hasFailed: false };
      this.report.compared++;
      return { difference: differenceOfRows('values', step, expected, actual), hasFailed: false };
    }
    if (expected.error === undefined) {
      this.report.refusals.push(actual.error);
      if (mysql.position > position && !isQuery(step)) await mysql.rewind(position);
    }
    // After an error, MySQL does not define LAST_INSERT_ID(), and another statement may have committed.
    if (isWrite(step)) await this.#runOnBoth('SET last_insert_id = 0');
    else if (!isQuery(step)) await this.#runOnBoth('COMMIT; UNLOCK TABLES; SET last_insert_id = 0');
    return { hasFailed: true };
  }

  /** The tenant loads its own dump or MySQL's, which must change no table. */
  async #failsToLoad(dumped: string): Promise<boolean> {
    const { mysql, ours } = this.#sides;
    await this.#runOnBoth('COMMIT');
    const [position, mysqlPosition] = [ours.position, mysql.position];
    const { error } = await ours.run(await this.#sides[dumped].dump());
    // No dump says that a column which may be NULL has no default, so MySQL must forget that too.
    const reloads = error === undefined && this.#steps.some(step => step.includes('DROP DEFAULT'));
    const reloaded = reloads ? await mysql.run(await mysql.dump()) : undefined;
    if (error !== undefined) this.report.refusals.push(error);
    // MySQL cannot load every dump of its own.
    else if (reloaded?.error !== undefined) await mysql.rewind(mysqlPosition);
    else {
      this.report.compared++;
      return false;
    }
    await ours.rewind(position);
    return true;
  }

  async #compareTables(step: string): Promise<Difference | undefined> {
    const { mysql, ours } = this.#sides;
    if (/^(CREATE|DROP|ALTER|RENAME|--)/.test(step)) {
      const names = await Promise.all([mysql.tableNames(), ours.tableNames()]);
      if (!isDeepStrictEqual(...names)) return differenceOf('names of tables', step, ...names);
      [this.#tables] = names;
    }
    // The limit overrides sql_select_limit.
    const reads = [
      'SELECT LAST_INSERT_ID()',
      ...this.#tables.map(name => `SELECT * FROM ${name} LIMIT 1000`),
    ];
    const states = await this.#readOnBoth(reads);
    if (states[0].error !== undefined && states[1].error === undefined)
      return differenceOf('accepted', step, states[0].error, null);
    const columnsOf = ({ results, error }: Outcome) =>
      // A client cannot name a table in a character set that lacks its letters.
      error?.slice(0, 4) ?? results.map(({ columns }) => columns.map(({ name }) => name).join());
    return (
      differenceOf('columns', step, ...states.map(columnsOf)) ?? differenceOfRows('rows', step, ...states)
    );
  }

  /** MySQL does not define the ids that a statement leaves unused. If they differ, both sides skip some more. */
  async #alignIds(): Promise<void> {
    if (this.#tables.length === 0) return;
    const definitions = await this.#readOnBoth(this.#tables.map(name => `SHOW CREATE TABLE ${name}`));
    for (const [at, name] of this.#tables.entries()) {
      const [a, b] = definitions.map(({ results }) => nextIdIn(results[at]?.rows[0][1] ?? ''));
      if (a !== b)
        await this.#runOnBoth(`COMMIT; ALTER TABLE ${name} AUTO_INCREMENT = ${Math.max(a, b) + 1}`);
    }
  }

  #runOnBoth(sql: string): Promise<Outcome[]> {
    return Promise.all([this.#sides.mysql.run(sql), this.#sides.ours.run(sql)]);
  }

  #readOnBoth(statements: readonly string[]): Promise<Outcome[]> {
    const sql = statements.join('; ');
    return Promise.all([this.#sides.mysql.read(sql), this.#sides.ours.read(sql)]);
  }
}

/** A definition that is not UTF-8 has arrived as hexadecimal digits. */
function nextIdIn(definition: string): number {
  const text = definition.startsWith('0x') ? Buffer.from(definition.slice(2), 'hex').toString() : definition;
  return Number(/AUTO_INCREMENT=(\d+)/.exec(text)?.[1] ?? 1);
}

/** Goes on after a query that differs. Any other difference ends the program. */
export async function runProgram(sides: Sides, program: readonly string[]): Promise<Report> {
  await Promise.all([sides.mysql.rewind(0), sides.ours.rewind(0)]);
  const run = new Run(sides);
  for (const step of program) if (!(await run.take(step))) break;
  const findings: Finding[] = [];
  for (const finding of run.report.findings) {
    const sorted = finding.steps.map(sortingGroups);
    const hasOtherPlan = !isDeepStrictEqual(sorted, finding.steps);
    if (!hasOtherPlan || (await runProgram(sides, sorted)).findings.length > 0) findings.push(finding);
  }
  return { ...run.report, findings };
}
