/** Gives computed columns of a result the type that the dialect inferred, which SQLite does not know. */
import type { Column } from '../base/cell.ts';
import type { ResultType } from './plan.ts';

export const withTypes = (columns: readonly Column[], types: readonly ResultType[]): readonly Column[] =>
  columns.map((column, index) => {
    const found = types.find(each => each.column === index || each.column === index - columns.length);
    if (found === undefined) return column;
    return { ...column, table: found.type === 'DOUBLE' ? column.table : null, declaredType: found.type };
  });
