/** MySQL's generated names for unnamed keys and constraints. Migrations drop them by these names. */
import { declarationComment, freeConstraintName, isNamedAfter } from '../../../base/stored-schema.ts';
import { quoteName } from '../print/fragment.ts';
import type { TableDefinition } from './create-table.ts';
import type { KeyDefinition } from './indexes.ts';

/** The SQLite text of each constraint. A generated name is numbered after the names in `earlier`. */
export function constraintsSql(
  table: string,
  constraints: Readonly<TableDefinition['constraints']>,
  earlier: readonly (string | null)[],
): string[] {
  const taken = constraints.map(({ name }) => name);
  return constraints.map(({ name, sql, key }) => {
    const given =
      name ?? freeConstraintName(`${table}_${key === undefined ? 'chk' : 'ibfk'}_`, earlier, taken);
    taken.push(given);
    const comment = isNamedAfter(table, given) ? ` ${declarationComment({ namedAfter: table })}` : '';
    return `CONSTRAINT ${quoteName(given)}${comment} ${sql}`;
  });
}

/** Names a key after its first column, with _2, _3 … if that name is taken. Adds the name to `taken`. */
export function freeKeyName(
  key: KeyDefinition,
  taken: Set<string>,
  columns: readonly { readonly name: string }[] = [],
): string {
  const first = key.columns[0]?.name ?? 'key';
  const base =
    key.name ?? columns.find(({ name }) => name.toLowerCase() === first.toLowerCase())?.name ?? first;
  let name = base;
  for (let count = 2; taken.has(name.toLowerCase()) || /^primary$/i.test(name); count++)
    name = `${base}_${count}`;
  taken.add(name.toLowerCase());
  return name;
}
