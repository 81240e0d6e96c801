/** The result of translating a write, and the clauses that all writes share. */
import type { IdSource, Privilege } from '../../plan.ts';
import { bindItems } from '../bind/queries.ts';
import type { Scope } from '../bind/scope.ts';
import { fieldsOf } from '../bind/tables.ts';
import type { Source } from '../bind/typed-tree.ts';
import type { SelectItem, TableName } from '../parse/tree.ts';
import { type Fragment, quoteName } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { clause, printItems } from '../print/queries.ts';

export interface Write {
  /** The statements, which run together. Later ones may take the result of the first as a parameter. */
  readonly steps: readonly Fragment[];
  /** The privileges needed besides the statement's own, and besides SELECT if the binder has seen a read. */
  readonly needs: readonly Privilege[];
  readonly ids?: readonly IdSource[] | undefined;
}

export const tableSql = ({ name, alias, hint }: TableName): string =>
  `${quoteName(name.text)}${alias === null ? '' : ` AS ${quoteName(alias.text)}`}${hint}`;

export function returningClause(
  printer: Printer,
  items: readonly SelectItem[],
  target: Source,
  outer: Scope,
): Fragment {
  if (items.length === 0) return [];
  printer.binder.reads = true;
  const bound = bindItems(
    printer.binder,
    items,
    { fields: fieldsOf(target), merged: [] },
    { outer, sources: [target] },
  );
  return clause('RETURNING', printItems(printer, bound, 'client'));
}
