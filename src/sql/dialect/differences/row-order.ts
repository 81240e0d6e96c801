/**
 * SQLite changes the rows of a statement in the order of their row ids, and checks foreign keys at its end.
 * Makes a write fail if its triggers or foreign keys would notice that MySQL has another order.
 */
import { isWithoutRowid } from '../../../base/stored-schema.ts';
import { repeatedParametersMax } from '../../limits.ts';
import type { TableShape } from '../../plan.ts';
import { contains, isCall, type Value } from '../bind/typed-tree.ts';
import type { SortKey } from '../parse/tree.ts';
import { type Fragment, quoteName, sql, textOf } from '../print/fragment.ts';
import { sortKeys } from '../print/keys.ts';
import type { Printer } from '../print/printer.ts';
import { sameName } from '../schema/table-rebuild.ts';
import { declaredTriggers, isOff } from '../writes/fired-triggers.ts';
import { ownKeys } from './foreign-keys.ts';
import { refusal } from './refusal.ts';
import { refusing } from './row-checks.ts';

export const firesTriggers = (shape: TableShape | null, event: string): boolean =>
  declaredTriggers(shape).some(trigger => trigger.event === event);

/** The keys to the table itself that forbid deleting a parent. None if an action may remove the children. */
export function guardingOwnKeys(shape: TableShape): TableShape['foreignKeys'] {
  const own = shape.foreignKeys.filter(({ table }) => sameName(table, shape.name));
  return own.every(({ onDelete, to }) => /^(NO ACTION|RESTRICT)$/.test(onDelete) && to.length > 0) ? own : [];
}

interface ChosenRows {
  readonly event: 'UPDATE' | 'DELETE';
  readonly condition: Value | null;
  readonly order: readonly SortKey<Value>[];
  /** The table and the WHERE clause. */
  readonly from: Fragment;
  readonly limit: Fragment;
}

/** A condition that fails or is true. Null if the order of the rows cannot matter. */
export function checkingOrder(printer: Printer, shape: TableShape | null, rows: ChosenRows): Fragment | null {
  const { binder } = printer;
  const { event, condition, order, from, limit } = rows;
  if (shape === null || !binder.statement.refusesDifferences) return null;
  const cascades = event === 'DELETE' && ownKeys(shape).some(({ onDelete }) => onDelete === 'CASCADE');
  const fires = order.length > 0 && textOf(limit) !== ' LIMIT 1' && (cascades || firesTriggers(shape, event));
  const isOtherColumn = (value: Value): boolean =>
    value.kind === 'query' ||
    (value.kind === 'column' && !shape.primaryKey.includes(value.field?.output.name ?? ''));
  // Without ORDER BY, MySQL's plan decides the order, unless only the primary key can serve it.
  const isDecided = order.length > 0 || condition === null || !contains(condition, isOtherColumn);
  const guards = event === 'DELETE' && isDecided ? guardingOwnKeys(shape) : [];
  const isInTrigger = binder.options.triggerTable !== undefined;
  const keys = guards.length === 0 || isInTrigger || isOff(binder, 'foreign_key_checks') ? [] : guards;
  if (!fires && keys.length === 0) return null;
  const isUncheckable =
    isInTrigger ||
    isWithoutRowid(shape.sql) ||
    binder.statement.parameterCount > repeatedParametersMax ||
    order.some(({ value }) => contains(value, each => isCall(each, 'rand')));
  if (isUncheckable && !fires && (isWithoutRowid(shape.sql) || textOf(limit) === ' LIMIT 1')) return null;
  if (isUncheckable)
    throw refusal(
      `the triggers or foreign keys of '${shape.name}' may see the rows of this ${event} in another order`,
      `change one row at a time, or up to ${repeatedParametersMax} by their keys`,
    );

  const ties = [...(order.length === 0 ? shape.primaryKey.map(quoteName) : []), '_rowid_'].join(', ');
  const columns = [...new Set(keys.flatMap(key => [...key.from, ...key.to]))].map(
    name => `, ${quoteName(name)}`,
  );
  const sorted = sql`SELECT _rowid_ AS "$id"${columns} FROM ${from} ORDER BY ${order.length === 0 ? [] : [sortKeys(printer, order), ', ']}${ties}${limit}`;
  const cases = keys.map(key => {
    const pairs = key.from.map(
      (name, at) => `parent.${quoteName(key.to[at] ?? '')} = child.${quoteName(name)}`,
    );
    const refused = refusing(
      `a row of '${shape.name}' is deleted before a row that references it, which is error 1451 in MySQL`,
      'delete the children first, or set their references to NULL',
    );
    return ` WHEN EXISTS (SELECT 1 FROM "$rows" AS parent, "$rows" AS child WHERE ${pairs.join(' AND ')} AND child."$at" >= parent."$at") THEN ${refused}`;
  });
  if (fires) {
    // MySQL may stop at a sorted row that a cascade has removed.
    const isUnlike = cascades ? '"$previous" NOT NULL' : '"$id" < "$previous"';
    const refused = refusing(
      `this ${event} runs the triggers and cascades of '${shape.name}' in the order in which its rows are stored`,
      'change one row at a time with LIMIT 1, or select the keys and omit ORDER BY',
    );
    cases.push(` WHEN EXISTS (SELECT 1 FROM "$rows" WHERE ${isUnlike}) THEN ${refused}`);
  }
  return sql`(WITH "$rows" AS MATERIALIZED (SELECT *, row_number() OVER () AS "$at", lag("$id") OVER () AS "$previous" FROM (${sorted})) SELECT CASE${cases} ELSE 1 END)`;
}
