/**
 * Flattens the body of a MySQL trigger into steps: SQLite statements, each with the conditions of the IFs
 * around it. Supports INSERT, REPLACE, UPDATE, DELETE, SET NEW.column, SIGNAL, BEGIN and IF. Anything else is
 * refused by name.
 *
 * A step uses only SQLite's own functions if they give MySQL's result, so that other programs can run it.
 */
import { usualCollation } from '../../../base/collations.ts';
import { isObError, ObError } from '../../../base/errors.ts';
import { hasWords } from '../../../base/sqlite-script.ts';
import { literalCollation } from '../print/collations.ts';
import { firingZone } from '../print/column-values.ts';
import { type Fragment, finish, quoteText } from '../print/fragment.ts';
import { Printer } from '../print/printer.ts';
import { translateData, translateExpression, type TranslationOptions } from '../data-statements.ts';
import type { TableUse } from '../differences/refusal.ts';
import { failingRow, rowChecksOf } from '../differences/row-checks.ts';
import { Binder } from '../bind/binder.ts';
import { knownShape, portableLookup, type ShapeLookup } from '../bind/shape-lookup.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { parseExpression } from '../parse/expressions.ts';
import { Parser } from '../parse/parser.ts';
import { TokenCursor } from '../lex/token-cursor.ts';

/** A trigger's table, and the settings of the session that created it. */
interface TriggerSite {
  readonly table: string;
  readonly collation?: string | undefined;
  readonly refusedZeros?: number | undefined;
}

export interface TriggerStep {
  readonly conditions: readonly string[];
  /** A statement, or the value to store if `assigns` is set. */
  readonly sql: string;
  /** The column of SET NEW.column. */
  readonly assigns?: string;
  /** An expression that fails if the row, with that value, is not stored as in MySQL. */
  readonly check?: string | undefined;
}

export const textsOf = (steps: readonly TriggerStep[]): string[] =>
  steps.flatMap(({ conditions, sql, check = '' }) => [...conditions, sql, check]);

export const refusedInTrigger = (what: string): ObError => notSupported(`${what} in a trigger`);

function storedSql(fragment: Fragment): string {
  const { sql, parameters } = finish(fragment);
  if (parameters.length > 0) throw refusedInTrigger('variables and session values');
  return sql;
}

export function newColumns(statement: StatementText, from: number, to: number): readonly string[] {
  return statement.tokens
    .slice(from, to)
    .filter(
      (_, at) =>
        statement.symbol(from + at - 1) === '.' &&
        statement.tokens[from + at - 2]?.text.toLowerCase() === 'new',
    )
    .map(token => token.text.toLowerCase());
}

const blockEnds = new Set(['end', 'else', 'elseif']);

export class TriggerBody {
  readonly steps: TriggerStep[] = [];
  readonly #cursor: TokenCursor;
  readonly #options: TranslationOptions;
  readonly #shapeOf: ShapeLookup;
  readonly #isForStatement: boolean;
  /** The columns that earlier steps may have assigned. SQLite's NEW still has their old values. */
  #assigned: readonly string[] = [];

  /**
   * Reads one statement at the cursor, for a trigger. With `isForStatement`, only the assignments become
   * steps, and they can run outside a trigger.
   */
  constructor(
    cursor: TokenCursor,
    shapeOf: ShapeLookup,
    { table, collation, refusedZeros }: TriggerSite,
    isForStatement = false,
  ) {
    this.#cursor = cursor;
    this.#shapeOf = shapeOf;
    this.#isForStatement = isForStatement;
    this.#options = {
      shapeOf: portableLookup(shapeOf),
      triggerTable: table,
      refusedZeros,
      collation: literalCollation(collation ?? usualCollation),
    };
    try {
      this.#statement([]);
    } catch (error) {
      if (!isObError(error, 'OBS_SQL_NO_DEFAULT')) throw error;
      throw new ObError('OBS_SQL_NO_DEFAULT_IN_TRIGGER', { column: String(error.details['column']), table });
    }
  }

  #exactly<Result extends { readonly isApproximate?: boolean }>(
    translate: (options: TranslationOptions) => Result,
  ): Result {
    const portable = translate(this.#options);
    const needsServer = portable.isApproximate === true || this.#isForStatement;
    return needsServer ? translate({ ...this.#options, shapeOf: this.#shapeOf }) : portable;
  }

  #statement(conditions: readonly string[]): void {
    const cursor = this.#cursor;
    if (cursor.take('begin')) {
      this.#block(conditions);
      cursor.expect('end');
    } else if (cursor.take('if')) this.#branches(conditions);
    else {
      const from = cursor.at;
      while (!cursor.done && cursor.symbol() !== ';') cursor.at++;
      this.#simple(new TokenCursor(cursor.statement, from, cursor.at), conditions);
    }
  }

  #block(conditions: readonly string[]): void {
    while (!blockEnds.has(this.#cursor.word())) {
      this.#statement(conditions);
      this.#cursor.expectSymbol(';');
    }
  }

  #branches(outer: readonly string[]): void {
    const cursor = this.#cursor;
    const [before, firstStep] = [this.#assigned, this.steps.length];
    const [after, failed] = [[...before], [...outer]];
    const reads: TableUse[] = [];
    const branch = (conditions: readonly string[]): void => {
      this.#block(conditions);
      after.push(...this.#assigned);
      this.#assigned = before;
    };
    do {
      const from = cursor.at;
      const parser = new Parser(cursor.statement, from, cursor.end);
      parseExpression(parser);
      cursor.at = parser.at;
      const condition = this.#expression(from, cursor.at, reads);
      cursor.expect('then');
      branch([...failed, `(${condition})`]);
      failed.push(`(${condition}) IS NOT TRUE`);
    } while (cursor.take('elseif'));
    if (cursor.take('else')) branch(failed);
    cursor.expect('end', 'if');
    this.#assigned = [...new Set(after)];
    if (this.steps.slice(firstStep).some(({ assigns }) => assigns !== undefined)) this.#readLate(reads);
    // Each step evaluates the conditions again, and an earlier step may have changed what a query finds.
    if (this.steps.length > firstStep + 1 && failed.slice(outer.length).some(sql => hasWords(sql, 'select')))
      throw refusedInTrigger('a subquery in an IF around several statements');
  }

  /** Adds the tables that it reads to `reads`. */
  #expression(from: number, to: number, reads: TableUse[], column?: string): string {
    this.#mustNotReadAssigned(from, to);
    const { statement } = this.#cursor;
    const known = statement.uses.length;
    const { fragment } = this.#exactly(options =>
      translateExpression(statement, [from, to], options, column),
    );
    reads.push(...statement.uses.slice(known));
    return storedSql(fragment);
  }

  #readLate(reads: readonly TableUse[]): void {
    this.#cursor.statement.uses.push(...reads.map(use => ({ ...use, isLate: true })));
  }

  #mustNotReadAssigned(from: number, to: number): void {
    const column = newColumns(this.#cursor.statement, from, to).find(name => this.#assigned.includes(name));
    if (column !== undefined) throw refusedInTrigger(`reading NEW.${column} after assigning it`);
  }

  #simple(cursor: TokenCursor, conditions: readonly string[]): void {
    const { statement, at, end } = cursor;
    const verb = cursor.takeOne('insert', 'replace', 'update', 'delete', 'set', 'signal');
    if (verb === undefined)
      throw cursor.word() === '' ? cursor.error() : refusedInTrigger(cursor.word().toUpperCase());
    if (this.#isForStatement && verb !== 'set') return;
    if (verb === 'signal') this.steps.push({ conditions, sql: signal(cursor) });
    else if (verb === 'set') for (const part of cursor.parts()) this.#assignment(part, conditions);
    else {
      this.#mustNotReadAssigned(at, end);
      const { steps } = this.#exactly(options => translateData(statement, options, [at, end]));
      this.steps.push(...steps.map(step => ({ conditions, sql: storedSql(step) })));
    }
  }

  #assignment(cursor: TokenCursor, conditions: readonly string[]): void {
    if (cursor.peek()?.text.toLowerCase() !== 'new' || cursor.symbol(1) !== '.')
      throw refusedInTrigger('variables');
    const { name } = cursor.qualifiedName();
    if (!cursor.takeSymbol(':=')) cursor.expectSymbol('=');
    const options = { ...this.#options, shapeOf: this.#shapeOf, zone: firingZone };
    const shape = knownShape(options.triggerTable ?? '', this.#shapeOf);
    const checks = rowChecksOf(shape, [name]).filter(({ mayStore }) => mayStore);
    const printer = new Printer(new Binder(cursor.statement, options), false);
    const check = checks.length === 0 ? undefined : storedSql(failingRow(printer, checks));
    const reads: TableUse[] = [];
    const sql = this.#expression(cursor.at, cursor.end, reads, name);
    this.steps.push({ conditions, assigns: name, sql, check });
    this.#readLate(reads);
    this.#assigned = [...this.#assigned, name.toLowerCase()];
  }
}

function signal(cursor: TokenCursor): string {
  cursor.expect('sqlstate');
  cursor.take('value');
  if (cursor.string() !== '45000') throw refusedInTrigger("SIGNAL of a state other than '45000'");
  if (cursor.done) return "SELECT RAISE(ABORT, 'Unhandled user-defined exception condition')";
  const isLiteral =
    cursor.take('set', 'message_text') && cursor.takeSymbol('=') && cursor.peek()?.kind === 'string';
  if (!isLiteral || cursor.at + 1 !== cursor.end)
    throw refusedInTrigger('SIGNAL with anything but a literal MESSAGE_TEXT');
  return `SELECT RAISE(ABORT, ${quoteText(cursor.string())})`;
}

/** Translates the body that a trigger's declaration keeps. */
export const storedBody = (
  statement: StatementText,
  ...rest: [shapeOf: ShapeLookup, site: TriggerSite, isForStatement?: boolean]
): TriggerBody => new TriggerBody(new TokenCursor(statement, 6), ...rest);

/** A stored body as a statement that the lexer reads as a trigger. */
export const bodyText = (body: string): string => `CREATE TRIGGER t FOR EACH ROW ${body}`;
