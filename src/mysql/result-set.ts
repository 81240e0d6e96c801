/**
 * Encodes a result set: column count, column definitions, rows in the text or binary protocol, and the
 * terminator. Makes one pass over the rows per column to choose its type and one pass to write them, without
 * allocating per row.
 */
import type { Cell, Column } from '../base/cell.ts';
import { doubleText, fixedText, shortestSingle } from '../base/decimal.ts';
import { ObError } from '../base/errors.ts';
import { encodeEnd } from './answers.ts';
import type { CharacterSet } from './character-sets.ts';
import {
  type ColumnType,
  columnTypeOf,
  declaredColumnType,
  stillFits,
  streamedColumnType,
} from './column-types.ts';
import type { PacketWriter } from './packet-writer.ts';
import { encodeTemporal, parseTemporal } from './temporal.ts';
import { capability, charset, columnFlag, type } from './wire-constants.ts';

interface ResultSet {
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly Cell[])[];
}

export interface ResultFrame {
  readonly capabilities: number;
  readonly schema: string;
  readonly status: number;
  readonly warnings: number;
  /** The default is UTF-8. */
  readonly characterSet?: CharacterSet | undefined;
  /** Converts a TIMESTAMP to the session's time zone. The default is UTC. */
  readonly localTime?: ((utc: string) => string) | undefined;
}

export function encodeResultSet(
  writer: PacketWriter,
  result: ResultSet,
  protocol: 'text' | 'binary',
  frame: ResultFrame,
): void {
  const types = result.columns.map((column, position) => columnTypeOf(column, result.rows, position));
  encodeHead(writer, result.columns, types, frame);
  encodeRows(writer, result.rows, types, protocol, frame);
  encodeEnd(writer, frame.capabilities, frame);
}

/**
 * Encodes the columns of a streamed result, whose types fit the `known` rows. Returns the encoder of its
 * rows, which throws OBS_SQL_STREAMED_TYPE instead of sending a value that the client would misread.
 */
export function beginResultSet(
  writer: PacketWriter,
  known: ResultSet,
  protocol: 'text' | 'binary',
  frame: ResultFrame,
): (rows: ResultSet['rows']) => void {
  const { columns } = known;
  const types = streamedTypesOf(known);
  encodeHead(writer, columns, types, frame);
  return rows => {
    const misfit = types.findIndex((each, position) => !stillFits(each, rows, position, protocol));
    if (misfit >= 0) throw new ObError('OBS_SQL_STREAMED_TYPE', { column: columns[misfit]?.name });
    encodeRows(writer, rows, types, protocol, frame);
  };
}

/** A closure over the rows inside `beginResultSet` would keep them alive as long as its encoder. */
const streamedTypesOf = ({ columns, rows }: ResultSet): ColumnType[] =>
  columns.map((column, position) => streamedColumnType(column, rows, position));

function encodeHead(
  writer: PacketWriter,
  columns: readonly Column[],
  types: readonly ColumnType[],
  frame: ResultFrame,
): void {
  writer.begin().length(columns.length).end();
  encodeColumns(writer, columns, types, frame);
  if ((frame.capabilities & capability.deprecateEof) === 0) encodeEnd(writer, frame.capabilities, frame);
}

function encodeRows(
  writer: PacketWriter,
  rows: ResultSet['rows'],
  types: readonly ColumnType[],
  protocol: 'text' | 'binary',
  { characterSet, localTime }: ResultFrame,
): void {
  const formats =
    localTime !== undefined || types.some(each => each.type === type.newDecimal || each.isSingle === true);
  const pads = types.some(each => isPadded(each) || isFixedDouble(each));
  for (const stored of rows) {
    const shown = formats ? formatted(stored, types, localTime) : stored;
    const row = characterSet === undefined ? shown : converted(shown, types, characterSet);
    if (protocol === 'text') encodeTextRow(writer, pads ? padded(row, types) : row);
    else encodeBinaryRow(writer, row, types);
  }
}

/** The values that a client would be sent. */
export function shownRows(
  { columns, rows }: ResultSet,
  localTime: ResultFrame['localTime'],
): ResultSet['rows'] {
  const types = columns.map((column, position) => columnTypeOf(column, rows, position));
  return rows.map(row => formatted(row, types, localTime));
}

/** Decimals at their scale, floats with their own digits, and timestamps in the session's time zone. */
const formatted = (
  row: readonly Cell[],
  types: readonly ColumnType[],
  localTime: ResultFrame['localTime'],
): readonly Cell[] =>
  row.map((value, position) => {
    const column = types[position];
    if (typeof value === 'string' && column?.type === type.timestamp) return localTime?.(value) ?? value;
    if (typeof value === 'number' && column?.isSingle === true) return shortestSingle(value);
    const isNumber = typeof value === 'number' || typeof value === 'bigint';
    return isNumber && column?.type === type.newDecimal
      ? fixedText(value, column.decimals, column.rounds === true)
      : value;
  });

const isPadded = ({ flags }: ColumnType): boolean => (flags & columnFlag.zerofill) !== 0;

const isFixedDouble = (column: ColumnType): boolean => column.type === type.double && column.rounds === true;

/** The binary protocol sends these numbers as they are. */
const padded = (row: readonly Cell[], types: readonly ColumnType[]): readonly Cell[] =>
  types.map((column, position) => {
    const value = row[position] ?? null;
    if (typeof value === 'number' && isFixedDouble(column)) return value.toFixed(column.decimals);
    return value !== null && isPadded(column) ? String(value).padStart(column.length, '0') : value;
  });

const converted = (row: readonly Cell[], types: readonly ColumnType[], to: CharacterSet): readonly Cell[] =>
  row.map((value, position) =>
    typeof value === 'string' && types[position]?.charset !== charset.binary ? to.encode(value) : value,
  );

export function encodeDeclaredColumns(
  writer: PacketWriter,
  columns: readonly Column[],
  frame: ResultFrame,
  options: { readonly withDefault?: boolean } = {},
): void {
  encodeColumns(writer, columns, columns.map(declaredColumnType), frame, options.withDefault);
}

export function encodeParameters(writer: PacketWriter, count: number, frame: ResultFrame): void {
  const parameter: Column = { name: '?', declaredType: null, table: null, originColumn: null };
  for (let index = 0; index < count; index++) {
    encodeColumns(writer, [parameter], [declaredColumnType(parameter)], frame);
  }
}

function encodeColumns(
  writer: PacketWriter,
  columns: readonly Column[],
  types: readonly ColumnType[],
  frame: ResultFrame,
  withDefault = false,
): void {
  const { schema, characterSet } = frame;
  columns.forEach((column, position) => {
    const shape = types[position] ?? declaredColumnType(column);
    const known = definitions.get(column);
    writer.begin();
    if (known?.shape === shape && known.schema === schema && known.characterSet === characterSet)
      writer.bytes(known.bytes);
    else {
      encodeDefinition(writer, column, shape, frame);
      definitions.set(column, { shape, schema, characterSet, bytes: writer.payload() });
    }
    if (withDefault) writer.u8(0xfb); // NULL: no default
    writer.end();
  });
}

interface Definition extends Pick<ResultFrame, 'schema' | 'characterSet'> {
  readonly shape: ColumnType;
  readonly bytes: Uint8Array;
}

/** As each column was encoded last. The engine returns the same objects whenever a statement runs again. */
const definitions = new WeakMap<Column, Definition>();

function encodeDefinition(writer: PacketWriter, column: Column, shape: ColumnType, frame: ResultFrame): void {
  const table = column.table ?? '';
  writer
    .lengthEncodedText('def')
    .lengthEncodedText(table === '' ? '' : frame.schema)
    .lengthEncodedText(column.alias ?? table)
    .lengthEncodedText(table);
  encodeAsText(writer, frame.characterSet?.encode(column.name) ?? column.name);
  writer
    .lengthEncodedText(column.originColumn ?? '')
    .length(0x0c)
    .u16(shape.charset === charset.binary ? shape.charset : (frame.characterSet?.collation ?? shape.charset))
    .u32(shape.length)
    .u8(shape.type)
    .u16(shape.flags)
    .u8(shape.decimals)
    .zeros(2);
}

function encodeTextRow(writer: PacketWriter, row: readonly Cell[]): void {
  writer.begin();
  for (const value of row) {
    if (value === null) writer.u8(0xfb);
    else if (typeof value === 'string') writer.lengthEncodedText(value);
    else if (typeof value === 'number') {
      if (Number.isInteger(value)) writer.lengthEncodedInteger(value);
      else writer.lengthEncodedText(realText(value));
    } else if (typeof value === 'bigint') writer.lengthEncodedText(String(value));
    else writer.lengthEncodedBytes(value);
  }
  writer.end();
}

function encodeBinaryRow(writer: PacketWriter, row: readonly Cell[], types: readonly ColumnType[]): void {
  writer.begin().u8(0x00);
  // NULL bitmap: one bit a column, from bit 2 on.
  let bits = 0;
  let bit = 2;
  for (let position = 0; position < types.length; position++) {
    if (row[position] === null || row[position] === undefined) bits |= 1 << bit;
    if (++bit === 8) {
      writer.u8(bits);
      bits = 0;
      bit = 0;
    }
  }
  if (bit > 0) writer.u8(bits);
  for (let position = 0; position < types.length; position++) {
    const value = row[position];
    if (value !== null && value !== undefined) encodeBinaryCell(writer, value, types[position] as ColumnType);
  }
  writer.end();
}

function encodeBinaryCell(writer: PacketWriter, value: Exclude<Cell, null>, shape: ColumnType): void {
  switch (shape.type) {
    case type.tiny:
      writer.u8(Number(value) & 0xff);
      return;
    case type.short:
    case type.year:
      writer.u16(Number(value));
      return;
    case type.long:
    case type.int24:
      writer.u32(Number(value));
      return;
    case type.longlong:
      writer.u64(typeof value === 'bigint' ? value : Number(value));
      return;
    case type.double:
      writer.double(Number(value));
      return;
    case type.date:
    case type.datetime:
    case type.timestamp:
    case type.time: {
      // `columnTypeOf` chose the type because every text of the column parses.
      const parsed = typeof value === 'string' ? parseTemporal(value) : undefined;
      if (parsed === undefined) writer.u8(0);
      else encodeTemporal(writer, parsed);
      return;
    }
    default:
      encodeAsText(writer, value);
  }
}

function encodeAsText(writer: PacketWriter, value: Exclude<Cell, null>): void {
  if (typeof value === 'string') writer.lengthEncodedText(value);
  else if (typeof value === 'number') {
    writer.lengthEncodedText(Number.isInteger(value) ? String(value) : realText(value));
  } else if (typeof value === 'bigint') writer.lengthEncodedText(String(value));
  else writer.lengthEncodedBytes(value);
}

/** MySQL writes 1e100 as 1e100 and has no infinities, so SQLite's become the largest double of that sign. */
function realText(value: number): string {
  if (Number.isFinite(value)) return doubleText(value);
  return value > 0 ? '1.7976931348623157e308' : '-1.7976931348623157e308';
}
