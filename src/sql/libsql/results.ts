/** Converts between the engine's values and the JSON of `mysql/libsql-command.ts`. */
import { setImmediate } from 'node:timers/promises';
import type { Cell, Column } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import type { LibsqlOptions, LibsqlValue } from '../../mysql/libsql-command.ts';
import { encodedBytesPerTurn, encodingBytesMax } from '../limits.ts';
import type { RowsAnswer } from '../plan.ts';
import type { ClientParameters } from '../plan-parameters.ts';
import { withParameterNames } from './statement-text.ts';

function cellOf(value: LibsqlValue): Cell {
  if (value.type === 'null') return null;
  // A small Buffer shares its memory, all of which would be copied to the worker.
  if (value.type === 'blob') return new Uint8Array(Buffer.from(value.base64, 'base64'));
  return value.type === 'integer' ? BigInt(value.value) : value.value;
}

/** Integers are bigints here, so every number is a REAL. */
export const parametersOf = (values: readonly LibsqlValue[]): ClientParameters =>
  Object.assign(values.map(cellOf), { doubles: new Set(values.keys()) });

export const describedColumns = (columns: readonly Column[]): object[] =>
  columns.map(({ name, declaredType }) => ({ name: withParameterNames(name), decltype: declaredType }));

/** JSON has no infinity, but parsers read a number that overflows as one. */
function floatText(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? '1e999' : '-1e999';
  const text = Object.is(value, -0) ? '-0' : String(value);
  return /[.e]/.test(text) ? text : `${text}.0`;
}

function valueText(cell: Cell, isExact: boolean): string {
  if (cell === null) return '{"type":"null"}';
  if (typeof cell === 'string') return `{"type":"text","value":${JSON.stringify(cell)}}`;
  if (cell instanceof Uint8Array)
    return `{"type":"blob","base64":"${Buffer.from(cell.buffer, cell.byteOffset, cell.length).toString('base64')}"}`;
  return typeof cell === 'bigint' || (!isExact && Number.isSafeInteger(cell))
    ? `{"type":"integer","value":"${cell}"}`
    : `{"type":"float","value":${floatText(cell)}}`;
}

export function rowLine(row: readonly Cell[], columns: readonly Column[]): string {
  const isExact = columns[0]?.isExact === true;
  return `[${row.map(cell => valueText(cell, isExact)).join()}]`;
}

/** The JSON of all large results that are being built. */
let encodingBytes = 0;

/** One line for each row. Reads a streamed result to its end. Throws OBS_LIBSQL_RESPONSE_TOO_LARGE. */
export async function rowLines(
  answer: RowsAnswer,
  { want_rows, bytesMax }: LibsqlOptions,
): Promise<string[]> {
  const lines: string[] = [];
  let [bytes, counted] = [0, 0];
  try {
    for (let batch = { rows: answer.rows, isLast: false }; ; batch = await answer.rest.next()) {
      for (const row of want_rows === false ? [] : batch.rows) {
        // The text of a huge value could exceed the longest string.
        const isHuge = row.some(
          cell => (typeof cell === 'string' || cell instanceof Uint8Array) && cell.length > bytesMax,
        );
        const line = isHuge ? '' : rowLine(row, answer.columns);
        bytes += Buffer.byteLength(line) + 1;
        if (isHuge || bytes > bytesMax) throw new ObError('OBS_LIBSQL_RESPONSE_TOO_LARGE');
        lines.push(line);
        if (bytes - counted < encodedBytesPerTurn) continue;
        encodingBytes += bytes - counted;
        counted = bytes;
        if (encodingBytes > encodingBytesMax) throw new ObError('OBS_LIBSQL_RESPONSE_TOO_LARGE');
        await setImmediate();
      }
      if (batch.isLast || answer.rest === undefined) return lines;
    }
  } finally {
    encodingBytes -= counted;
    answer.rest?.close();
  }
}
