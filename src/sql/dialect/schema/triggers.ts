/**
 * Runs CREATE TRIGGER and DROP TRIGGER. Each step of a body becomes one SQLite trigger, `name$step N` after
 * the first, which carries the declaration. SQLite runs the newest trigger first, so they are created in
 * reverse.
 *
 * SQLite cannot assign to NEW, so SET NEW.column updates the row after it was written. Such an update, like
 * that of an ON UPDATE column, must not fire the client's UPDATE triggers: a row in `assigningTable` marks it
 * while it runs.
 *
 * SQLite's cascades fire triggers and MySQL's do not. A cascade runs once the parent row is gone, so a
 * trigger skips a row without its parent, unless the statement itself changes that row.
 */
import { ObError } from '../../../base/errors.ts';
import { declarationComment, declarationOf, storedTable } from '../../../base/stored-schema.ts';
import { namesIn, sqliteTokens } from '../../../base/sqlite-script.ts';
import { refuseLateAssignments } from '../differences/definitions.ts';
import type { AlterPlan, Privilege, SchemaQuery, TableShape } from '../../plan.ts';
import { cascadeFunction, checksRowsSql } from '../../../builtins/values/condition-functions.ts';
import { declaredTriggers, type Trigger } from '../writes/fired-triggers.ts';
import { actedColumns, stampedColumns, stampName } from './create-table.ts';
import { quoteName, quoteText } from '../print/fragment.ts';
import { definitionAt, nativeStatements } from './native-definitions.ts';
import { assigningTable, isFullTextTrigger, mayBeDeclaredTriggerSql } from './shadow-tables.ts';
import { knownShape, type ShapeLookup } from '../bind/shape-lookup.ts';
import { defaultMode, portableText } from '../lex/portable-text.ts';
import { warnOfServerFunction } from './schema-warnings.ts';
import { notSupported, StatementText } from '../lex/statement-text.ts';
import { existingShape, hasCode, withShapes } from './table-shape.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import {
  bodyText,
  newColumns,
  refusedInTrigger,
  storedBody,
  textsOf,
  TriggerBody,
  type TriggerStep,
} from './trigger-body.ts';

/** A trigger runs for every client that writes to its table. */
export const triggerPrivileges: readonly Privilege[] = ['SELECT', 'INSERT', 'UPDATE', 'DELETE'];

const marks = quoteName(assigningTable);
const mark = `INSERT INTO ${marks} VALUES (NULL)`;
const marked = (statement: string): string =>
  `${mark}; ${statement}; DELETE FROM ${marks} WHERE rowid = (SELECT max(rowid) FROM ${marks})`;

/** Null for any other statement. */
export function planTrigger(
  statement: StatementText,
  shapeOf: ShapeLookup,
  collation: string | undefined,
): AlterPlan | null {
  const cursor = new TokenCursor(statement);
  if (cursor.take('drop', 'trigger')) return planDrop(cursor);
  if (!cursor.take('create')) return null;
  if (cursor.word() === 'definer') cursor.at = statement.find(1, Math.min(8, cursor.end), 'trigger');
  if (!cursor.take('trigger')) return null;
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const { name } = cursor.qualifiedName();
  const timing = cursor.expectOne('before', 'after').toUpperCase();
  const event = cursor.expectOne('insert', 'update', 'delete').toUpperCase();
  cursor.expect('on');
  const table = cursor.qualifiedName().name;
  cursor.expect('for', 'each', 'row');
  if (definitionAt(statement, cursor.at) === cursor.at && !cursor.done) {
    const native = nativeStatements(statement, cursor.at, /^trigger$/);
    const apply = async (query: SchemaQuery): Promise<void> => {
      for (const sql of native) await query(sql);
    };
    return { kind: 'alter', alsoNeeds: triggerPrivileges, apply };
  }
  const body = portableText(statement, cursor.at, cursor.end);
  const settings = { collation, refusedZeros: statement.refusedZeros };
  const { steps } = new TriggerBody(cursor, shapeOf, { ...settings, table });
  cursor.expectEnd();
  const assigns = steps.flatMap(step => step.assigns?.toLowerCase() ?? []);
  if (assigns.length > 0 && (timing === 'AFTER' || event === 'DELETE'))
    throw refusedInTrigger(`SET NEW ${timing} ${event}`);
  const trigger = { timing, event, body, assigns, ...settings };
  const known = knownShape(table, shapeOf);
  if (known !== null) refuseLateAssignments(statement, known, trigger, shapeOf);
  // A late read follows the write of the row and the actions of foreign keys, but no other trigger.
  if (statement.uses.some(({ isLate }) => isLate))
    statement.uses.push({ table, event: event === 'INSERT' ? event : 'UPDATE', by: 'action' });
  warnOfServerFunction(statement, textsOf(steps).join(' '));
  const apply = async (query: SchemaQuery): Promise<void> => {
    if ((await storedTriggers(query, name)).length > 0) {
      if (ifNotExists) return;
      throw new ObError('OBS_SQL_TRIGGER_EXISTS', { name });
    }
    const shape = await existingShape(query, table);
    mustFitTable(shape, trigger);
    await query(`CREATE TABLE IF NOT EXISTS ${marks} (mark)`);
    for (const sql of triggerSql(name, shape, trigger, steps)) await query(sql);
    await arrangeTriggers(query, table);
    // The writes of other triggers depend on the triggers of their tables.
    await retranslateTriggers(query, table);
  };
  return { kind: 'alter', alsoNeeds: triggerPrivileges, apply };
}

function triggerSql(
  name: string,
  shape: TableShape,
  trigger: Trigger,
  steps: readonly TriggerStep[],
): string[] {
  return (steps.length > 0 ? steps : [{ conditions: [], sql: 'SELECT NULL' }])
    .map((step, at) => {
      const head =
        at === 0
          ? `${quoteName(name)} ${declarationComment({ trigger })}`
          : quoteName(`${name}$step ${at + 1}`);
      return `CREATE TRIGGER ${head} ${stepSql(shape, trigger, step)}`;
    })
    .toReversed();
}

const staleCodes =
  /^OBS_SQL_(NO_SUCH_COLUMN|NO_SUCH_TABLE|COLUMN_COUNT|NO_DEFAULT\w*|NOT_SUPPORTED|DATA_T\w+|OUT_OF_RANGE|INCORRECT_\w+)$/;

/** Retranslates the triggers that name a table, since they depend on its columns, keys and triggers. */
export async function retranslateTriggers(query: SchemaQuery, changed: string): Promise<void> {
  const { rows } = await query(
    "SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY rowid",
  );
  for (const [name = '', table = '', sql = ''] of rows.map(row => row.map(String))) {
    const { trigger } = declarationOf(sql);
    if (trigger === undefined) continue;
    const statement = new StatementText(bodyText(trigger.body), defaultMode);
    const names = [table, ...namesIn(sql), ...statement.tokens.map(({ text }) => text)];
    if (!names.some(each => each.toLowerCase() === changed.toLowerCase())) continue;
    await query('SAVEPOINT retranslation');
    try {
      const { steps } = await withShapes(query, shapeOf =>
        storedBody(statement, shapeOf, { ...trigger, table }),
      );
      const shape = await existingShape(query, table);
      const renewed = triggerSql(name, shape, trigger, steps);
      if (!renewed.every(step => shape.attached.some(item => item.sql === step))) {
        for (const step of await storedTriggers(query, name)) await query(`DROP TRIGGER ${quoteName(step)}`);
        for (const step of renewed) await query(step);
        // The declared text may name a column that was renamed. A table may still be created, as in a dump.
        await query(`EXPLAIN ${firingStatement(shape, trigger.event)}`).catch((error: unknown) => {
          if (!hasCode(error, /NO_SUCH_TABLE/)) throw error;
        });
        await arrangeTriggers(query, table);
      }
    } catch (error) {
      if (!hasCode(error, staleCodes)) throw error;
      // As in MySQL, a change of the table is not refused for a trigger that no longer fits it.
      await query('ROLLBACK TO retranslation');
    }
    await query('RELEASE retranslation');
  }
}

function firingStatement({ name, columns }: TableShape, event: string): string {
  const [table, column] = [
    quoteName(name),
    quoteName(columns.find(({ generated }) => !generated)?.name ?? ''),
  ];
  if (event === 'INSERT') return `INSERT INTO ${table} DEFAULT VALUES`;
  return event === 'UPDATE' ? `UPDATE ${table} SET ${column} = ${column}` : `DELETE FROM ${table}`;
}

const stampedByShape = new WeakMap<TableShape, readonly string[]>();

export function stampedOf(shape: TableShape): readonly string[] {
  const stamped =
    stampedByShape.get(shape) ??
    stampedColumns(shape.attached.find(item => item.name === stampName(shape.name))?.sql ?? '');
  stampedByShape.set(shape, stamped);
  return stamped;
}

/** Whether the stored trigger sets the table's ON UPDATE columns also at a foreign key's action. */
export function stampsOnActions(shape: TableShape): boolean {
  const stamp = shape.attached.find(item => item.name === stampName(shape.name))?.sql.toLowerCase() ?? '';
  return actedColumns(shape).some(name => stamp.includes(`new.${quoteName(name)} collate binary`));
}

/** Refuses what would not run as in MySQL beside the table's other triggers. */
function mustFitTable(shape: TableShape, trigger: Trigger): void {
  const others = declaredTriggers(shape).filter(other => other.event === trigger.event);
  if (others.some(other => other.timing === trigger.timing))
    throw notSupported(`a second ${trigger.timing} ${trigger.event} trigger on one table`);
  const stamped = trigger.event === 'UPDATE' ? stampedOf(shape).map(name => name.toLowerCase()) : [];
  const late = [...stamped, ...[trigger, ...others].flatMap(other => other.assigns)];
  // SQLite computes a generated column of NEW from the values before their assignment.
  for (const [name, { generated }] of Object.entries(storedTable(shape.name, shape.sql).columns))
    if (late.some(other => namesIn(generated ?? '').has(other))) late.push(name.toLowerCase());
  for (const { timing, body } of [trigger, ...others]) {
    const text = new StatementText(bodyText(body), defaultMode);
    for (const column of newColumns(text, 0, text.tokens.length)) {
      if (!shape.columns.some(({ name }) => name.toLowerCase() === column))
        throw new ObError('OBS_SQL_NO_SUCH_COLUMN', { column });
      if (timing === 'AFTER' && late.includes(column))
        throw refusedInTrigger(`reading NEW.${column}, which ON UPDATE or another trigger assigns,`);
    }
  }
}

/**
 * For each foreign key whose action causes the event: the condition that `row` has lost its parent, and that
 * no statement names its table. The action then changes the row, unless it was an orphan before.
 */
export function lostParents({ name, foreignKeys }: TableShape, event: string, row: string) {
  return foreignKeys.flatMap(({ table, from, to, onDelete, onUpdate }) => {
    const acts =
      event === 'DELETE'
        ? onDelete === 'CASCADE'
        : event === 'UPDATE' && (onDelete.startsWith('SET') || /CASCADE|SET/.test(onUpdate));
    // A key of the SQLite dialect may omit its parent's columns.
    if (!acts || to.length === 0) return [];
    const values = (version: string, columns = from): string =>
      `(${columns.map(column => `${version}.${quoteName(column)}`).join(', ')})`;
    const isOwn = table.toLowerCase() === name.toLowerCase();
    const hasNoParent = [
      ...from.map(column => `${row}.${quoteName(column)} NOT NULL`),
      ...(event === 'UPDATE' && row === 'OLD' ? [`${values('OLD')} IS NOT ${values('NEW')}`] : []),
      ...(isOwn ? [`${values(row)} IS NOT ${values(row, to)}`] : []),
      `NOT EXISTS (SELECT 1 FROM ${quoteName(table)} AS "$parent" WHERE ${values('"$parent"', to)} = ${values(row)})`,
    ].join(' AND ');
    // A statement on a table that references itself cascades within that table.
    const sql = `${cascadeFunction}(${hasNoParent}, ${quoteText(isOwn ? '' : name.toLowerCase())})`;
    return { from, isOwn, sql };
  });
}

/** The conditions that keep a trigger from firing for the actions of its table's foreign keys. */
export const cascadeGuards = (shape: TableShape, event: string): string[] =>
  lostParents(shape, event, 'OLD').map(({ sql }) => `NOT ${sql}`);

function stepSql(
  shape: TableShape,
  { timing, event }: Trigger,
  { conditions, sql, assigns, check }: TriggerStep,
): string {
  const table = quoteName(shape.name);
  const all = [
    ...(event === 'UPDATE' ? [`NOT EXISTS (SELECT 1 FROM ${marks})`] : []),
    ...cascadeGuards(shape, event),
    ...conditions,
  ];
  const head = `${event} ON ${table}${all.length === 0 ? '' : ` WHEN ${all.join(' AND ')}`}`;
  if (assigns === undefined) return `${timing} ${head} BEGIN ${sql}; END`;
  // Assigning an ON UPDATE column to itself prevents its automatic update. A column's last assignment wins.
  const kept = stampedOf(shape)
    .map(name => `${quoteName(name)} = ${quoteName(name)}, `)
    .join('');
  const update = `UPDATE ${table} SET ${kept}${quoteName(assigns)} = ${sql} WHERE rowid = NEW.rowid`;
  const checked =
    check === undefined ? '' : ` SELECT ${check} FROM ${table} WHERE rowid = NEW.rowid AND ${checksRowsSql};`;
  return `AFTER ${head} BEGIN ${marked(update)};${checked} END`;
}

/** SQLite runs the newest first: those of full-text keys, then those that complete the row, then the rest. */
function inCreationOrder({ name: table, attached }: TableShape): TableShape['attached'] {
  const rank = ({ name, sql }: TableShape['attached'][number]): number =>
    isFullTextTrigger(name) ? 2 : Number(name.startsWith(stampName(table)) || sql.includes(` BEGIN ${mark}`));
  return attached.filter(({ kind }) => kind === 'trigger').toSorted((a, b) => rank(a) - rank(b));
}

/** Whether AFTER triggers find the values of SET NEW.column and of ON UPDATE in the table. */
export const isArranged = (shape: TableShape): boolean =>
  inCreationOrder(shape).every(
    (item, at) => item === shape.attached.filter(({ kind }) => kind === 'trigger')[at],
  );

/** Orders the triggers of a table that has a client's, and makes those of ON UPDATE mark their updates. */
export async function arrangeTriggers(query: SchemaQuery, table: string): Promise<void> {
  const shape = await existingShape(query, table);
  const declared = declaredTriggers(shape);
  const lacksMark = ({ name, sql }: TableShape['attached'][number]): boolean =>
    name.startsWith(stampName(shape.name)) &&
    !sql.includes(mark) &&
    declared.some(({ event }) => event === 'UPDATE');
  const triggers = inCreationOrder(shape);
  if (declared.length === 0 || (isArranged(shape) && !triggers.some(lacksMark))) return;
  for (const { name } of triggers) await query(`DROP TRIGGER ${quoteName(name)}`);
  for (const item of triggers) {
    const { sql } = item;
    const body = sqliteTokens(sql).find(({ text }) => text === 'begin')?.end ?? 0;
    await query(
      lacksMark(item) ? `${sql.slice(0, body)} ${marked(sql.slice(body + 1, -'; END'.length))}; END` : sql,
    );
  }
}

export async function tablesWithTriggers(query: SchemaQuery): Promise<readonly string[]> {
  const { rows } = await query(
    `SELECT DISTINCT tbl_name FROM sqlite_schema WHERE ${mayBeDeclaredTriggerSql}`,
  );
  return rows.map(String);
}

async function storedTriggers(query: SchemaQuery, name: string): Promise<readonly string[]> {
  const { rows } = await query(
    "SELECT name FROM sqlite_schema WHERE type = 'trigger' AND (lower(name) = lower(?) OR instr(lower(name), lower(?)) = 1)",
    [name, `${name}$step `],
  );
  return rows.map(([stored]) => String(stored));
}

function planDrop(cursor: TokenCursor): AlterPlan {
  const ifExists = cursor.take('if', 'exists');
  const { name } = cursor.qualifiedName();
  cursor.expectEnd();
  const apply = async (query: SchemaQuery): Promise<void> => {
    const stored = await storedTriggers(query, name);
    if (stored.length === 0 && !ifExists) throw new ObError('OBS_SQL_NO_SUCH_TRIGGER', { name });
    const { rows } = await query('SELECT tbl_name FROM sqlite_schema WHERE name = ?', [stored[0] ?? '']);
    for (const trigger of stored) await query(`DROP TRIGGER ${quoteName(trigger)}`);
    for (const table of rows) await retranslateTriggers(query, String(table));
  };
  return { kind: 'alter', apply };
}
