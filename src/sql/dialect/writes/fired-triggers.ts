/** Makes a write fire its table's triggers as MySQL does. */
import { hasWords, namesIn } from '../../../base/sqlite-script.ts';
import { type Declaration, declarationOf, storedTable } from '../../../base/stored-schema.ts';
import { triggerContextComment } from '../../../builtins/values/trigger-context.ts';
import type { TableShape } from '../../plan.ts';
import type { Binder } from '../bind/binder.ts';
import { defaultMode } from '../lex/portable-text.ts';
import { StatementText } from '../lex/statement-text.ts';
import { type Fragment, listed, quoteName, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { bodyText, storedBody } from '../schema/trigger-body.ts';

export type Trigger = NonNullable<Declaration['trigger']>;

const triggersByShape = new WeakMap<TableShape, readonly Trigger[]>();

/** The table's triggers that were created in this dialect. */
export function declaredTriggers(shape: TableShape | null): readonly Trigger[] {
  if (shape === null) return [];
  const triggers =
    triggersByShape.get(shape) ?? shape.attached.flatMap(({ sql }) => declarationOf(sql).trigger ?? []);
  triggersByShape.set(shape, triggers);
  return triggers;
}

export const isOff = ({ options }: Binder, variable: string): boolean =>
  /^(0|off|false)$/i.test(String(options.setting?.(variable)));

export const hasDeleteTrigger = (shape: TableShape | null): boolean =>
  declaredTriggers(shape).some(({ event }) => event === 'DELETE');

/** The columns of the primary key and of each other unique key. An expression has an empty name. */
export const uniqueKeys = ({ primaryKey, keys }: TableShape): (readonly string[])[] =>
  [
    primaryKey,
    ...keys.flatMap(({ unique, name, columns }) =>
      unique && name !== 'PRIMARY' ? [columns.map(part => part.name ?? '')] : [],
    ),
  ].filter(key => key.length > 0);

/** The same columns together, in lower case. */
export const uniqueColumns = (shape: TableShape): string[] =>
  uniqueKeys(shape)
    .flat()
    .map(name => name.toLowerCase());

/**
 * For a write that skips, updates or replaces a row over a constraint. SQLite looks at the constraints before
 * SET NEW.column takes effect. Throws OBS_SQL_DIFFERENCE_REFUSED.
 */
export function refuseLateKeys({ binder }: Printer, shape: TableShape | null, event: string): void {
  const assigned = declaredTriggers(shape).flatMap(each => (each.event === event ? each.assigns : []));
  if (shape === null || assigned.length === 0) return;
  const constrained = [
    ...uniqueColumns(shape),
    ...storedTable(shape.name, shape.sql).checks.flatMap(({ sql }) => [...namesIn(sql)]),
  ];
  const column = assigned.find(name => constrained.includes(name));
  if (column !== undefined)
    binder.statement.differs(
      `IGNORE, REPLACE and upserts test the constraints of '${column}' before a trigger assigns it`,
      'supply the value in the statement instead of the trigger',
    );
}

/**
 * The comment that ends a write to the table. A write inside a trigger has the context of the outermost one.
 */
export function contextFor({ binder, zone }: Printer, shape: TableShape | null, isReplace = false): string {
  const triggers = declaredTriggers(shape);
  if (shape === null || triggers.length === 0 || binder.options.triggerTable !== undefined) return '';
  const replaces =
    (isReplace && hasDeleteTrigger(shape)) ||
    shape.attached.some(({ sql }) => sql.includes('REPLACE') && hasWords(sql, 'replace', 'into'));
  const table = shape.name.toLowerCase();
  return triggerContextComment({
    zone,
    table,
    replaces,
    checksRows: binder.statement.refusesDifferences,
    ...(isOff(binder, 'foreign_key_checks') && { keysOff: true }),
  });
}

/**
 * SET NEW.column takes effect after the row is written, so a statement that needs the values sooner computes
 * them itself. Returns them by lower-case column name. `rows` give the columns of NEW and of OLD.
 */
export function assignedByTrigger(
  { binder }: Printer,
  shape: TableShape | null,
  rows: { readonly NEW: (column: string) => Fragment; readonly OLD?: (column: string) => Fragment },
): ReadonlyMap<string, Fragment> {
  const values = new Map<string, Fragment>();
  const trigger = declaredTriggers(shape).find(
    ({ event, assigns }) => event === (rows.OLD === undefined ? 'INSERT' : 'UPDATE') && assigns.length > 0,
  );
  const { shapeOf } = binder.options;
  if (shape === null || trigger === undefined || shapeOf === undefined) return values;
  // A trigger with this upsert is translated again with the server's functions.
  binder.isApproximate = true;
  if (shapeOf.portable === true) return values;
  const { steps } = storedBody(
    new StatementText(bodyText(trigger.body), defaultMode),
    shapeOf,
    { ...trigger, table: shape.name },
    true,
  );
  const from = Object.entries(rows).map(
    ([version, valueOf]) =>
      sql`(SELECT ${listed(shape.columns.map(({ name }) => sql`${valueOf(name)} AS ${quoteName(name)}`))}) AS ${version}`,
  );
  for (const [column, assignments] of Map.groupBy(steps, ({ assigns = '' }) => assigns.toLowerCase())) {
    // The last assignment that runs wins.
    const cases = assignments
      .toReversed()
      .map(({ conditions, sql }) => `WHEN ${conditions.join(' AND ') || '1'} THEN ${sql}`);
    values.set(
      column,
      sql`(SELECT CASE ${cases.join(' ')} ELSE NEW.${quoteName(column)} END FROM ${listed(from)})`,
    );
  }
  return values;
}
