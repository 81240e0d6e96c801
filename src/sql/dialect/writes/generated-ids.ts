/** Determines which rows of an INSERT get generated ids, and how the statement reports the first id. */
import { rememberingFunction } from '../../../tenant/remembered-id.ts';
import type { IdSource, TableShape } from '../../plan.ts';
import type { Insert, WrittenValue } from '../parse/tree.ts';
import { type Fragment, quoteName, sql } from '../print/fragment.ts';
import { isZero, rowIdKey } from './stored-values.ts';

export interface GeneratedId {
  readonly column: string;
  /** The same as the plan's `ids`. */
  readonly sources: readonly IdSource[];
  /** True if the rows report the first id themselves, since their count does not tell it. */
  readonly isReported?: true;
}

const areMade = (sources: readonly IdSource[]): boolean => sources.every(source => source === 'made');

export const areGiven = ({ sources }: GeneratedId): boolean =>
  sources.length > 0 && sources.every(source => source === 'given');

/** Whether a supplied id may follow a generated one, which the last id then does not tell. */
export const mayBeMixed = ({ sources }: GeneratedId): boolean =>
  !areMade(sources.slice(sources.findIndex(source => source !== 'given') + 1)) &&
  sources.some(source => source !== 'given');

/** Undefined for an expression, which may or may not leave the id to the table. */
function sourceOf(value: WrittenValue, keepsZero: boolean): IdSource | undefined {
  if (value.kind === 'parameter') return value.index;
  if (value.kind === 'null' || value.kind === 'default') return 'made';
  if (value.kind !== 'string' && value.kind !== 'number' && value.kind !== 'bytes') return undefined;
  return keepsZero || !isZero(value) ? 'given' : 'made';
}

/**
 * The column whose ids are generated: that of AUTO_INCREMENT, or else a key that is SQLite's row id, which
 * SQLite fills when the statement does not. `names`: the columns of the rows' values.
 */
export function generatedId(
  { source, resolution, onDuplicate }: Insert,
  shape: TableShape | null,
  names: readonly string[],
  keepsZero: boolean,
  canReport: boolean,
): GeneratedId | undefined {
  const generated = shape?.columns.find(({ autoIncrement }) => autoIncrement)?.name;
  const column = generated ?? (shape === null ? undefined : rowIdKey(shape));
  if (column === undefined) return undefined;
  const at = names.findIndex(name => name.toLowerCase() === column.toLowerCase());
  const reported: GeneratedId = { column, sources: ['given'], isReported: true };
  if (source.kind === 'query') {
    if (generated === undefined && at >= 0) return undefined;
    return canReport && (at >= 0 || resolution === 'REPLACE') ? reported : { column, sources: [] };
  }
  // Without sources the session counts affected rows, which for REPLACE is not the number inserted.
  if (at < 0 && resolution !== 'REPLACE') return { column, sources: [] };
  const known = source.rows.map(({ [at]: value }) =>
    value === undefined ? 'made' : generated === undefined ? 'given' : sourceOf(value, keepsZero),
  );
  // If a generated id counted as supplied, LAST_INSERT_ID() would keep the id of an older row.
  const sources = known.map(each => each ?? 'made');
  if (generated === undefined && !areMade(sources)) return undefined;
  const isUncertain =
    known.includes(undefined) || (onDuplicate.length > 0 && known.length > 1 && !areMade(sources));
  return canReport && isUncertain ? reported : { column, sources };
}

/**
 * A row that IGNORE skips also gets an id, so the first used id cannot be derived from the count. The row
 * that uses it reports it instead, in this column of RETURNING.
 */
export const firstUsedId = (id: GeneratedId): Fragment =>
  sql`${rememberingFunction}(NULL, ${quoteName(id.column)}) AS ${rememberingFunction}`;

/** Wraps the value of a row's column if it may be an id from the client, which `firstUsedId` must skip. */
export function markSuppliedId(id: GeneratedId, row: number, column: string, value: Fragment): Fragment {
  const mayBeSupplied = column.toLowerCase() === id.column.toLowerCase() && id.sources[row] !== 'made';
  return mayBeSupplied ? sql`${rememberingFunction}(NULL, NULL, ${value})` : value;
}

/**
 * Reports the id of the row that an upsert found, or 0 unless `changes` holds. This is an always-true
 * condition, because assigning the id would trigger foreign key checks.
 */
export function foundId(id: GeneratedId | undefined, changes: Fragment): Fragment {
  if (id === undefined) return [];
  const name = quoteName(id.column);
  const unused =
    id.isReported === true ? `NULL, ${name}` : areGiven(id) ? 'NULL' : `nullif(excluded.${name}, ${name})`;
  return sql` AND ${rememberingFunction}(iif(${changes}, ${name}, 0), ${unused}) IS NOT NULL`;
}
