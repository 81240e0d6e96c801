/** Converts a DuckDB result for the MySQL front-end, within its limits. Non-MySQL types become text. */
import {
  DuckDBBlobValue,
  DuckDBDateValue,
  type DuckDBResult,
  type DuckDBType,
  DuckDBTypeId,
  type DuckDBValue,
} from '@duckdb/node-api';
import type { Cell, Column } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { resultBytesMax } from '../limits.ts';

/** Each cell counts for this much besides its content. */
const cellBytes = 8;
/** A double holds every decimal of this many digits. */
const exactDigits = 15;

/** `checkAborted` is called before each chunk. Throws OBS_SQL_RESULT_TOO_LARGE. */
export async function readResult(
  result: DuckDBResult,
  rowsMax: number,
  checkAborted: () => void,
): Promise<{ readonly columns: readonly Column[]; readonly rows: readonly Cell[][] }> {
  const types = result.columnTypes();
  const rows: Cell[][] = [];
  let bytes = 0;
  for await (const chunk of result) {
    checkAborted();
    if (rows.length + chunk.rowCount > rowsMax)
      throw new ObError('OBS_SQL_RESULT_TOO_LARGE', { max: rowsMax, unit: 'rows' });
    chunk.visitRows(values => {
      const row = values.map(cellOf);
      for (const cell of row)
        bytes +=
          cellBytes + (typeof cell === 'string' || cell instanceof Uint8Array ? Buffer.byteLength(cell) : 0);
      if (bytes > resultBytesMax)
        throw new ObError('OBS_SQL_RESULT_TOO_LARGE', { max: resultBytesMax, unit: 'bytes' });
      rows.push(row);
    });
  }
  // An interrupted stream may end like a complete one.
  checkAborted();
  const columns = types.map((type, index): Column => {
    if (type.typeId === DuckDBTypeId.DECIMAL) useNumbersIfExact(rows, index);
    return { name: result.columnName(index), declaredType: mysqlType(type), table: null, originColumn: null };
  });
  return { columns, rows };
}

function cellOf(value: DuckDBValue): Cell {
  if (value === null || typeof value === 'string') return value;
  if (typeof value === 'boolean') return Number(value);
  if (typeof value === 'number') return Number.isFinite(value) ? value : String(value);
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  // The binding prints these as days of the year 5881580.
  if (value instanceof DuckDBDateValue && !value.isFinite) return value.days > 0 ? 'infinity' : '-infinity';
  // A view would be serialized with all of its buffer.
  return value instanceof DuckDBBlobValue ? Uint8Array.from(value.bytes) : value.toString();
}

/** The front-end sends a DECIMAL only from numbers. A column with longer values stays text, to be exact. */
function useNumbersIfExact(rows: readonly Cell[][], index: number): void {
  if (rows.some(row => String(row[index]).replaceAll(/\D/g, '').length > exactDigits)) return;
  for (const row of rows) if (row[index] !== null) row[index] = Number(row[index]);
}

/** The front-end widens a type that does not hold all values of the result. */
function mysqlType(type: DuckDBType): string {
  switch (type.typeId) {
    case DuckDBTypeId.BOOLEAN:
      return 'BOOLEAN';
    case DuckDBTypeId.TINYINT:
    case DuckDBTypeId.SMALLINT:
    case DuckDBTypeId.INTEGER:
    case DuckDBTypeId.UTINYINT:
    case DuckDBTypeId.USMALLINT:
      return 'INT';
    case DuckDBTypeId.UINTEGER:
    case DuckDBTypeId.BIGINT:
      return 'BIGINT';
    case DuckDBTypeId.UBIGINT:
    case DuckDBTypeId.HUGEINT:
    case DuckDBTypeId.UHUGEINT:
    case DuckDBTypeId.BIGNUM:
      return 'DECIMAL(65,0)';
    case DuckDBTypeId.DECIMAL:
      return `DECIMAL(${type.width},${type.scale})`;
    case DuckDBTypeId.FLOAT:
    case DuckDBTypeId.DOUBLE:
      return 'DOUBLE';
    case DuckDBTypeId.DATE:
      return 'DATE';
    case DuckDBTypeId.TIMESTAMP:
      return 'DATETIME(6)';
    case DuckDBTypeId.BLOB:
      return 'LONGBLOB';
    default:
      return 'VARCHAR';
  }
}
