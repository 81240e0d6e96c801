/**
 * Removes the values that an INSERT … VALUES gives for generated columns, which SQLite does not accept. MySQL allows DEFAULT there.
 * MariaDB's dumps contain the computed values, so under a dump's sql_mode any value is dropped and computed again.
 */
import { ObError } from '../../base/errors.ts';
import type { LexicalMode } from '../plan.ts';
import { type ShapeLookup, TableNeeded } from './bind/shape-lookup.ts';
import { StatementText } from './lex/statement-text.ts';
import { TokenCursor } from './lex/token-cursor.ts';

const modifiers = ['low_priority', 'high_priority', 'delayed', 'ignore', 'into'];

/** Returns `statement` itself if there is nothing to remove. Throws TableNeeded, OBS_SQL_GENERATED_VALUE. */
export function withoutGeneratedValues(
  statement: StatementText,
  shapeOf: ShapeLookup,
  mode: LexicalMode,
): StatementText {
  const cursor = new TokenCursor(statement, 1);
  while (cursor.takeOne(...modifiers) !== undefined);
  if (cursor.word() === 'or') return statement;
  const table = cursor.qualifiedName().name;
  const shape = shapeOf(table);
  if (shape === undefined) throw new TableNeeded(table);
  if (shape?.columns.some(column => column.generated) !== true) return statement;
  const head = statement.source(0, cursor.at);
  const named = cursor.symbol() === '(' ? statement.list(...cursor.brackets()) : [];
  if (cursor.takeOne('values', 'value') === undefined) return statement;
  const columnAt = (at: number) =>
    shape.columns.find(({ name }) => name.toLowerCase() === statement.tokens[at]?.text.toLowerCase());
  const columns = named.length === 0 ? shape.columns : named.map(([from]) => columnAt(from));
  const kept = (items: typeof named): string =>
    `(${items.flatMap(([from, to], at) => (columns[at]?.generated === true ? [] : [statement.source(from, to)])).join(', ')})`;
  if (!columns.some(column => column?.generated)) return statement;
  const rows: string[] = [];
  do {
    cursor.take('row');
    const values = statement.list(...cursor.brackets());
    // Earlier releases took a row without the generated columns.
    if (values.length !== columns.length) return statement;
    values.forEach(([from, to], at) => {
      const column = columns[at];
      const isDefault = to === from + 1 && statement.word(from) === 'default';
      if (
        column?.generated === true &&
        !isDefault &&
        !(mode.noAutoValueOnZero && statement.parameterCount === 0)
      )
        throw new ObError('OBS_SQL_GENERATED_VALUE', { column: column.name, table });
    });
    rows.push(kept(values));
  } while (cursor.takeSymbol(','));
  const list = named.length === 0 ? '' : kept(named);
  return new StatementText(
    `${head} ${list} VALUES ${rows.join(', ')} ${statement.source(cursor.at, cursor.end)}`,
    mode,
  );
}
