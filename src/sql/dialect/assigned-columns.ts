/**
 * Emulates MySQL's left-to-right assignment: in `SET a = a + 1, b = a`, `b` gets the new value of `a`. SQLite evaluates all
 * assignments on the old row, so a reference to an already assigned column is replaced by the assigned expression.
 */
import { ObError } from '../../base/errors.ts';
import { rememberingFunction } from '../../tenant/remembered-id.ts';
import { assignedTextMax } from '../limits.ts';
import { type Fragment, sql, textOf } from './print/fragment.ts';

const notSupported = (what: string): ObError => new ObError('OBS_SQL_NOT_SUPPORTED', { what });

const literals = /'(?:[^']|'')*'/g;
/** Evaluating these twice would give two different values, or store a value twice. */
const changing = new RegExp(`\\b(?:random|randomblob|${rememberingFunction})\\(`, 'i');

export class AssignedColumns {
  /** the row's name in the statement, in lower case */
  readonly #row: string;
  readonly #values = new Map<string, () => Fragment>();
  #length = 0;

  constructor(row: string) {
    this.#row = row.toLowerCase();
  }

  /** `value` is called when the column is read. */
  assign(column: string, value: () => Fragment): void {
    this.#values.set(column.toLowerCase(), value);
  }

  /**
   * Returns the expression assigned to the name; null if it is not a column assigned earlier. In a subquery, an
   * unqualified name is treated as a column of that subquery. Throws OBS_SQL_NOT_SUPPORTED for a value that cannot be
   * evaluated twice.
   */
  read(path: readonly string[], inQuery: boolean): Fragment | null {
    const column = path.at(-1) ?? '';
    const value = this.#values.get(column.toLowerCase());
    const row = path.at(-2)?.toLowerCase();
    if (value === undefined || (row === undefined ? inQuery : row !== this.#row)) return null;
    if (inQuery) throw notSupported(`a subquery that reads '${column}' after its assignment`);
    const fragment = value();
    const text = textOf(fragment);
    if (changing.test(text.replaceAll(literals, '')))
      throw notSupported(`reading '${column}' after it was assigned a non-deterministic value`);
    // Each value may contain the previous one twice, so the total length is limited.
    this.#length += text.length;
    if (this.#length > assignedTextMax) throw notSupported('this many references between assignments');
    return sql`(${fragment})`;
  }
}
