/** Translates a query, a write or an expression: parses it, loads its tables, binds it and prints it. */
import { dumpMark } from '../../tenant/dump-check.ts';
import { isSystemDatabase } from '../database-names.ts';
import type { DialectContext, IdSource, Privilege, ResultType, StatementClass } from '../plan.ts';
import { Binder, type BindOptions } from './bind/binder.ts';
import { bindQuery, bindWith, resultValues } from './bind/queries.ts';
import { emptyScope, lower, outputsOfTable, type Scope, sourceOf } from './bind/scope.ts';
import { knownShape } from './bind/shape-lookup.ts';
import { isCall, type Output, type Query, type Value } from './bind/typed-tree.ts';
import { binary, type Collation, declarationOfType, orNull } from './bind/types.ts';
import { loadWithViewTables } from './bind/view-queries.ts';
import type { StatementText } from './lex/statement-text.ts';
import { server } from './operations/operation.ts';
import { parseExpression } from './parse/expressions.ts';
import { Parser } from './parse/parser.ts';
import { parseStatement } from './parse/statements.ts';
import type { Statement } from './parse/tree.ts';
import { literalCollation, nameOfCollation } from './print/collations.ts';
import { firingZone } from './print/column-values.ts';
import { bare, type Fragment } from './print/fragment.ts';
import { Printer } from './print/printer.ts';
import { printQuery, printWith } from './print/queries.ts';
import { translateInsert } from './writes/insert.ts';
import { translateJoinedWrite } from './writes/joined.ts';
import { convertedValue, destinationOf } from './writes/stored-values.ts';
import { translateDelete, translateUpdate } from './writes/update-delete.ts';
import type { Write } from './writes/write.ts';
import { refuseReadingTarget, writtenTables } from './differences/changed-tables.ts';

/** How mysqldump and mariadb-dump begin the query for a table's rows. */
const dumpQuery = 'SELECT /*!40001 SQL_NO_CACHE */';

/** The tokens [from, to) of a statement. */
export type TokenRange = readonly [from: number, to: number];

/** Without `shapeOf`, only SQLite's own functions are used where they will do, as with a portable one. */
export type TranslationOptions = Omit<BindOptions, 'zone'>;

export interface Translation {
  readonly class: StatementClass;
  /** One statement, or several that run together. */
  readonly steps: readonly Fragment[];
  readonly alsoNeeds: readonly Privilege[];
  readonly locks: 'update' | 'share' | undefined;
  readonly ids: readonly IdSource[] | undefined;
  /** Null for a write. */
  readonly query: Query | null;
  /** As in `TranslatedExpression`. */
  readonly isApproximate?: boolean;
}

/** The collation of literals and parameters; undefined in `sys`, where they compare as bytes. */
export function connectionCollation(context: DialectContext): Collation | undefined {
  const chosen = context.variable('collation_connection');
  return literalCollation(typeof chosen === 'string' ? chosen : undefined);
}

/** The client has chosen a sql_mode that is not strict, as WordPress does. */
export const isLenient = (context: DialectContext): boolean =>
  !/strict_|traditional/i.test(String(context.variable('sql_mode') ?? 'strict_'));

/** Requests all parsed tables together, as a statement may make only a few requests. Throws TableNeeded. */
function prepare(parser: Parser, options: TranslationOptions): { printer: Printer; scope: Scope } {
  const { shapeOf, triggerTable } = options;
  const isPortable = shapeOf === undefined || shapeOf.portable === true;
  const binder = new Binder(parser.statement, {
    isWrite: triggerTable !== undefined,
    ...options,
    zone: triggerTable === undefined ? (isPortable ? undefined : parser.statement.timeZone) : firingZone,
  });
  const printer = new Printer(binder, isPortable);
  if (shapeOf === undefined) return { printer, scope: emptyScope };
  const stored = parser.tables.filter(({ database, name }) =>
    database === null
      ? !parser.commonTables.has(lower(name)) && options.views?.unqualified !== true
      : !isSystemDatabase(database.text),
  );
  loadWithViewTables(
    [...stored.map(({ name }) => name.text), ...(triggerTable === undefined ? [] : [triggerTable])],
    shapeOf,
  );
  if (triggerTable === undefined) return { printer, scope: emptyScope };
  // NEW and OLD have the types of their table's columns, but no affinity.
  const outputs = {
    isComplete: true,
    list: outputsOfTable(knownShape(triggerTable, shapeOf)).list.map(({ name, type }) => ({ name, type })),
  };
  return {
    printer,
    scope: { outer: null, sources: ['new', 'old'].map(text => sourceOf({ kind: 'word', text }, outputs)) },
  };
}

interface TranslatedExpression {
  readonly fragment: Fragment;
  /** True if the server's functions would be needed for MySQL's result. */
  readonly isApproximate: boolean;
}

/** In a trigger this is the condition of an IF, which fails over an invalid operand. */
const unstoredValue = (printer: Printer, value: Value): Fragment =>
  printer.isPortable || printer.binder.options.triggerTable === undefined
    ? printer.value(value)
    : server(
        'strict_condition',
        printer.with({ checksOperands: true }, () => printer.value(value)),
      );

/**
 * With `column`, the value is converted for that column of the trigger's table. Throws OBS_SQL_SYNTAX,
 * OBS_SQL_NOT_SUPPORTED, TableNeeded.
 */
export function translateExpression(
  statement: StatementText,
  range: TokenRange,
  options: TranslationOptions = {},
  column?: string,
): TranslatedExpression {
  const parser = new Parser(statement, ...range);
  const expression = parseExpression(parser);
  parser.expectEnd();
  const { printer, scope } = prepare(parser, options);
  const { binder } = printer;
  const value = binder.value(expression, scope);
  const table = options.shapeOf?.(options.triggerTable ?? '') ?? null;
  const fragment =
    column === undefined
      ? unstoredValue(printer, value)
      : convertedValue(printer, value, destinationOf(printer, table, column, false));
  return { fragment: bare(fragment), isApproximate: binder.isApproximate };
}

function translateWrite(
  printer: Printer,
  write: Exclude<Statement, { kind: 'query' }>,
  scope: Scope,
  reportsIds: boolean,
): Write {
  if (write.kind === 'insert') return translateInsert(printer, write, scope, reportsIds);
  const { tables } = write;
  if (tables.kind !== 'table' || (write.kind === 'delete' && write.targets.length > 0))
    return translateJoinedWrite(printer, write, scope);
  return write.kind === 'update'
    ? translateUpdate(printer, write, tables, scope)
    : translateDelete(printer, write, tables, scope);
}

const readsAll = (statement: StatementText): boolean =>
  statement.find(0, statement.tokens.length, 'where', 'order') === statement.tokens.length;

/**
 * Translates a query or a write. Throws OBS_SQL_SYNTAX, OBS_SQL_NOT_SUPPORTED, TableNeeded or a strict mode
 * error.
 */
export function translateData(
  statement: StatementText,
  options: TranslationOptions,
  range: TokenRange = [0, statement.tokens.length],
): Translation {
  const parser = new Parser(statement, ...range);
  const tree = parseStatement(parser);
  const { printer, scope } = prepare(parser, { isWrite: tree.kind !== 'query', ...options });
  const { binder } = printer;
  if (tree.kind === 'query') {
    const query = bindQuery(binder, tree.query, scope, options.isView === true ? {} : { use: 'result' });
    const printed = printQuery(printer, query, options.isView === true ? 'view' : 'client');
    const dumped = statement.text.startsWith(dumpQuery) ? parser.tables[0] : undefined;
    const steps = [
      dumped === undefined ? printed : [dumpMark(dumped.name.text, readsAll(statement)), printed],
    ];
    // The result's columns are described as in the response to PREPARE, whatever is bound.
    const described = binder.hasBoundValues
      ? bindQuery(new Binder(statement, { ...binder.options, kindOf: undefined }), tree.query, scope)
      : query;
    return { class: 'select', steps, alsoNeeds: [], locks: parser.locks, ids: undefined, query: described };
  }
  if (statement.refusesDifferences) statement.uses.push(...writtenTables(tree));
  if (statement.refusesDifferences && parser.tables.length > 1)
    refuseReadingTarget(tree, parser.commonTables);
  printer.isStrictWrite = !printer.isPortable && options.isLenient !== true && tree.resolution !== 'IGNORE';
  const common = bindWith(binder, tree.with, scope);
  // The engine allows the function that reports an id only in a statement that starts with its verb.
  const { steps, needs, ids } = translateWrite(
    printer,
    tree,
    common.scope,
    tree.with === null && range[0] === 0 && !printer.isPortable,
  );
  const prefix = printWith(printer, common.with);
  return {
    class: tree.kind,
    steps: steps.map((step, at) => (at === 0 ? [prefix, step] : step)),
    alsoNeeds: binder.reads ? [...needs, 'SELECT'] : needs,
    locks: undefined,
    ids,
    query: null,
    isApproximate: binder.isApproximate,
  };
}

/** As `translateData`, where only a query may stand. */
export function translateQuery(
  statement: StatementText,
  options: TranslationOptions,
  range: TokenRange,
): { fragment: Fragment; query: Query } {
  const { steps, query } = translateData(statement, options, range);
  if (query === null) throw statement.errorAt(range[0]);
  return { fragment: steps, query };
}

/** A result column of a query that defines a view or a table. */
export interface DefinedColumn {
  readonly name: string;
  /** MySQL's type; undefined where it is not known. */
  readonly type: string | undefined;
  /** MySQL's name of the collation. */
  readonly collation: string;
  readonly nullable: boolean;
  readonly origin: Output['origin'];
}

export const definedColumns = ({ body }: Query): DefinedColumn[] =>
  body.outputs.list.map(({ name, type, origin }) => ({
    name,
    type:
      origin === undefined
        ? declarationOfType(type)
        : origin.typed.strict
          ? origin.typed.typeText
          : undefined,
    collation: nameOfCollation(type),
    nullable: type.nullable,
    origin,
  }));

/** What SQLite does not know of a query's result columns. */
export function resultTypesOf({ body }: Query): ResultType[] {
  const values: readonly (Value | undefined)[] =
    body.kind === 'select' ? resultValues(body.items).map(({ value }) => value) : [];
  return body.outputs.list.map(({ type: given, origin }, at) => {
    const value = values[at];
    const table = value?.kind === 'column' ? value.field?.source.name?.text : undefined;
    // BINARY leaves a value text in SQLite.
    const type =
      value !== undefined && isCall(value, 'binary') && given.kind === 'text'
        ? orNull(binary(4 * given.length))
        : given;
    const declaration =
      declarationOfType(type) ??
      (type.kind === 'text' ? 'varchar' : type.kind === 'binary' ? 'varbinary' : undefined);
    return {
      type:
        origin?.typed.strict === true
          ? origin.typed.typeText.replace(/\('.*/s, '').toUpperCase()
          : declaration?.toUpperCase(),
      ...(type.sentAs !== undefined && { sentAs: type.sentAs }),
      ...(type.name === 'float' && { isSingle: true }),
      ...(type.unrounded === true && { isUnrounded: true }),
      length: Number.isNaN(type.length) ? undefined : type.length,
      nullable: type.nullable,
      isStored: origin !== undefined || (value?.kind === 'column' && type.kind === 'unknown'),
      table,
    };
  });
}
