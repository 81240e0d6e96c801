/** Runs CREATE TABLE … AS: declares the query's columns, then inserts its rows as INSERT … SELECT does. */
import type { AlterPlan, DialectContext, SchemaQuery } from '../../plan.ts';
import { rewriteCreateTable } from './create-table.ts';
import { tableOptions } from './table-options.ts';
import { finish, quoteName } from '../print/fragment.ts';
import { reading } from './reading.ts';
import { defaultMode, mysqlName, portableText } from '../lex/portable-text.ts';
import {
  connectionCollation,
  type DefinedColumn,
  definedColumns,
  translateData,
  translateQuery,
} from '../data-statements.ts';
import { type ShapeLookup, TableNeeded } from '../bind/shape-lookup.ts';
import type { Collation } from '../bind/types.ts';
import { copiedColumnLine } from '../session/show-create.ts';
import { notSupported, StatementText } from '../lex/statement-text.ts';
import { loadTableShape, withShapes } from './table-shape.ts';
import { retranslateDependents } from './views.ts';
import { TokenCursor } from '../lex/token-cursor.ts';

function translated(
  statement: StatementText,
  from: number,
  shapeOf: ShapeLookup,
  collation: Collation | undefined,
): { sql: string; columns: readonly DefinedColumn[] } {
  const { fragment, query } = translateQuery(statement, { shapeOf, collation, isWrite: true }, [
    from,
    statement.tokens.length,
  ]);
  const { sql, parameters } = finish(fragment, statement.tokens.length);
  if (parameters.length > 0) throw notSupported('session values in CREATE TABLE … AS');
  const columns = definedColumns(query).map((column, at) => {
    // A value without a collation of its own takes that of the new table.
    const { kind, collation: own } = query.body.outputs.list[at]?.type ?? {};
    const isText = kind === 'text' || kind === 'enum' || kind === 'set';
    const name = own?.name === 'binary' && own.declared !== undefined ? own.declared : column.collation;
    return { ...column, collation: !isText || own === undefined || own.name === 'default' ? '' : name };
  });
  return { sql, columns };
}

function columnLine(name: string, column: DefinedColumn | undefined): string {
  const { origin, type, collation = '', nullable = true } = column ?? {};
  if (type !== undefined && collation !== '' && origin?.shape.view !== false)
    return `${mysqlName(name)} ${type} COLLATE ${collation}`;
  if (origin !== undefined) return copiedColumnLine(origin.shape, origin.typed.column, name, nullable);
  return type === undefined ? mysqlName(name) : `${mysqlName(name)} ${type}`;
}

/** Null for any other statement. */
export function planCreateTableAs(
  statement: StatementText,
  shapeOf: ShapeLookup,
  context: DialectContext,
): AlterPlan | null {
  const cursor = new TokenCursor(statement);
  if (!cursor.take('create', 'table')) return null;
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const { name: table } = cursor.qualifiedName();
  if (cursor.word() === 'like' || (cursor.symbol() === '(' && cursor.word(1) !== 'select')) return null;
  const optionsAt = cursor.at;
  while (!cursor.done && !/^(as|select|with)$/.test(cursor.word()) && cursor.symbol() !== '(') cursor.at++;
  const options = tableOptions(new TokenCursor(statement, optionsAt, cursor.at));
  cursor.take('as');
  if (cursor.done) throw cursor.error();
  const [{ timeZone, defaultCollation }, collation] = [context, connectionCollation(context)];
  if (defaultCollation === undefined) throw new TableNeeded();
  const tableCollation = options.collation ?? defaultCollation;
  const known = translated(statement, cursor.at, shapeOf, collation).columns;
  const untyped = known.find(({ type, origin }) => type === undefined && origin === undefined);
  if (untyped !== undefined || known.length === 0) {
    const which =
      untyped === undefined
        ? 'the new columns have no declared type and accept'
        : `column '${untyped.name}' has no declared type and accepts`;
    statement.differs(`${which} any value`, 'CAST the value to a type');
  }
  const apply = async (query: SchemaQuery): Promise<void> => {
    if (ifNotExists && (await loadTableShape(query, table)) !== null) return;
    const { sql, columns } = await withShapes(query, current =>
      translated(statement, cursor.at, current, collation),
    );
    const names = (await query(`SELECT * FROM (${sql}) LIMIT 0`)).columns.map(({ name }) => name);
    const found = names.map(name => columns.find(column => column.name.toLowerCase() === name.toLowerCase()));
    if (found.every(column => column?.type === undefined)) {
      await query(`CREATE TABLE ${quoteName(table)} AS SELECT * FROM (${sql})`);
      return;
    }
    const lines = names.map((name, at) => columnLine(name, found[at]));
    const create = new StatementText(`CREATE TABLE ${mysqlName(table)} (${lines.join(', ')})`, defaultMode);
    for (const step of rewriteCreateTable(create, () => null, false, tableCollation)) await query(step);
    const insert = new StatementText(
      `INSERT INTO ${mysqlName(table)} ${portableText(statement, cursor.at, cursor.end)}`,
      { ...defaultMode, timeZone },
    );
    await query(
      finish(await withShapes(query, current => translateData(insert, { shapeOf: current, collation }).steps))
        .sql,
    );
    await retranslateDependents(query, table);
  };
  return { kind: 'alter', alsoNeeds: reading, apply };
}
