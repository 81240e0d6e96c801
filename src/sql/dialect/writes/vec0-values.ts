/**
 * Converts a literal for its column of a `vec0` table. sqlite-vec takes only values of the declared type,
 * whereas a dump writes 2.0 as 2, and bytes as a string or a plain blob.
 */
import type { Vec0Column } from '../../../base/virtual-table.ts';
import type { WrittenValue } from '../parse/tree.ts';
import { called, type Fragment, quoteBytes } from '../print/fragment.ts';

const bitsPerElement: Readonly<Record<string, number>> = { float: 32, int8: 8, bit: 1 };

/** Undefined if the value needs no conversion. */
export function vec0Value(value: WrittenValue, column: Vec0Column): Fragment | undefined {
  const { type, dimensions, marker } = column;
  if (type === 'float' && dimensions === undefined)
    return value.kind === 'number' ? [`CAST(${value.text} AS REAL)`] : undefined;
  const text = value.kind === 'string' && isBytes(value.text, column) ? Buffer.from(value.text) : undefined;
  const bytes = value.kind === 'bytes' ? value.bytes : text;
  if (bytes === undefined) return undefined;
  return marker === undefined ? [quoteBytes(bytes)] : called(marker, quoteBytes(bytes));
}

/** A vector in JSON may have as many bytes as a binary one. */
function isBytes(text: string, { type, dimensions }: Vec0Column): boolean {
  if (dimensions === undefined) return type === 'blob';
  const isJson = /^\s*\[[-+.,\de\s]+\]\s*$/i.test(text) && text.split(',').length === dimensions;
  return !isJson && 8 * Buffer.byteLength(text) === dimensions * (bitsPerElement[type] ?? 0);
}
