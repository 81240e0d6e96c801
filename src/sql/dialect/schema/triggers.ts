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
import { declarationComment, declarationOf } from '../../../base/stored-schema.ts';
import type { AlterPlan, Privilege, SchemaQuery, TableShape } from '../../plan.ts';
import { cascadeFunction } from '../../../builtins/values/condition-functions.ts';
import { declaredTriggers, type Trigger } from '../writes/fired-triggers.ts';
import { actedColumns, stampedColumns, stampName } from './create-table.ts';
import { quoteName, quoteText } from '../print/fragment.ts';
import { definitionAt, nativeStatements } from './native-definitions.ts';
import { assigningTable } from './shadow-tables.ts';
import type { ShapeLookup } from '../bind/shape-lookup.ts';
import { defaultMode, mysqlName, portableText } from '../lex/portable-text.ts';
import { warnOfServerFunction } from './schema-warnings.ts';
import { notSupported, StatementText } from '../lex/statement-text.ts';
import { existingShape, isStaleDefinition, withShapes } from './table-shape.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { bodyText, newColumns, refusedInTrigger, TriggerBody, type TriggerStep } from './trigger-body.ts';

/** A trigger runs for every client that writes to its table. */
export const triggerPrivileges: readonly Privilege[] = ['SELECT', 'INSERT', 'UPDATE', 'DELETE'];

const marks = quoteName(assigningTable);
const marked = (statement: string): string =>
  `INSERT INTO ${marks} VALUES (NULL); ${statement}; DELETE FROM ${marks} WHERE rowid = (SELECT max(rowid) FROM ${marks})`;

/** Null for any other statement. */
export function planTrigger(statement: StatementText, shapeOf: ShapeLookup): AlterPlan | null {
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
  const { steps } = new TriggerBody(cursor, shapeOf, table);
  cursor.expectEnd();
  const assigns = steps.flatMap(step => step.assigns?.toLowerCase() ?? []);
  if (assigns.length > 0 && (timing === 'AFTER' || event === 'DELETE'))
    throw refusedInTrigger(`SET NEW ${timing} ${event}`);
  warnOfServerFunction(statement, steps.flatMap(step => [...step.conditions, step.sql]).join(' '));
  const apply = async (query: SchemaQuery): Promise<void> => {
    if ((await storedTriggers(query, name)).length > 0) {
      if (ifNotExists) return;
      throw new ObError('OBS_SQL_TRIGGER_EXISTS', { name });
    }
    const trigger = { timing, event, body, assigns };
    const shape = await existingShape(query, table);
    mustFitTable(shape, trigger);
    await query(`CREATE TABLE IF NOT EXISTS ${marks} (mark)`);
    const all = steps.length > 0 ? steps : [{ conditions: [], sql: 'SELECT NULL' }];
    for (const [at, step] of [...all.entries()].toReversed()) {
      const [stored, comment] =
        at === 0 ? [name, `${declarationComment({ trigger })} `] : [`${name}$step ${at + 1}`, ''];
      await query(`CREATE TRIGGER ${quoteName(stored)} ${comment}${stepSql(shape, trigger, step)}`);
    }
    await markStamps(query, await existingShape(query, table));
  };
  return { kind: 'alter', alsoNeeds: triggerPrivileges, apply };
}

/** Retranslates the triggers that name a table, since they depend on its column types and foreign keys. */
export async function retranslateTriggers(
  query: SchemaQuery,
  changed: string,
  formerName = changed,
): Promise<void> {
  const { rows } = await query(
    "SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger' AND (instr(lower(sql), lower(?)) OR instr(lower(sql), lower(?))) ORDER BY rowid",
    [changed, formerName],
  );
  for (const [name = '', table = '', sql = ''] of rows.map(row => row.map(String))) {
    const { trigger } = declarationOf(sql);
    if (trigger === undefined) continue;
    const text = `CREATE TRIGGER ${mysqlName(name)} ${trigger.timing} ${trigger.event} ON ${mysqlName(table)} FOR EACH ROW ${trigger.body}`;
    const statement = new StatementText(text, defaultMode);
    const stored = await storedTriggers(query, name);
    await query('SAVEPOINT retranslation');
    try {
      const plan = await withShapes(query, shapeOf => planTrigger(statement, shapeOf));
      for (const step of stored) await query(`DROP TRIGGER ${quoteName(step)}`);
      await plan?.apply(query);
      // After a rename, the declared text names what is gone. Preparing a write finds that out.
      await query(`EXPLAIN ${firingStatement(await existingShape(query, table), trigger.event)}`);
    } catch (error) {
      if (!isStaleDefinition(error)) throw error;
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

export const stampedOf = (shape: TableShape): readonly string[] =>
  stampedColumns(shape.attached.find(item => item.name === stampName(shape.name))?.sql ?? '');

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
  { conditions, sql, assigns }: TriggerStep,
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
  return `AFTER ${head} BEGIN ${marked(update)}; END`;
}

/** Makes a table's ON UPDATE triggers mark their updates, if the table has UPDATE triggers of a client. */
export async function markStamps(query: SchemaQuery, shape: TableShape): Promise<void> {
  if (!declaredTriggers(shape).some(({ event }) => event === 'UPDATE')) return;
  for (const { kind, name, sql } of shape.attached) {
    if (kind !== 'trigger' || !name.startsWith(stampName(shape.name)) || sql.includes(marks)) continue;
    await query(`DROP TRIGGER ${quoteName(name)}`);
    await query(
      sql.replace(/ BEGIN (UPDATE .*); END$/s, (_, update: string) => ` BEGIN ${marked(update)}; END`),
    );
  }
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
    for (const trigger of stored) await query(`DROP TRIGGER ${quoteName(trigger)}`);
  };
  return { kind: 'alter', apply };
}
