import { expect, test } from 'vitest';
import { isObError } from '../../../src/base/errors.ts';
import { longDataBytesMax, longDataPieceBytes, preparedBytesMax } from '../../../src/mysql/limits.ts';
import { preparedParameterBytes } from '../../../src/sql/limits.ts';
import { PreparedStatements } from '../../../src/sql/prepared-statements.ts';

const sourceOf = (text: string) => ({ text, textIsBytes: false });

test('pieces of long data count for the memory they take, however short they are', () => {
  const prepared = new PreparedStatements();
  const statement = prepared.add(sourceOf('SELECT ?'), 1, null);
  const fill = (): void => {
    prepared.addLongData(statement.id, 0, new Uint8Array(longDataBytesMax - 10 * longDataPieceBytes));
    for (let piece = 1; piece < 10; piece++) prepared.addLongData(statement.id, 0, new Uint8Array(0));
  };
  fill();
  expect(statement.longDataError).toBeNull();
  prepared.addLongData(statement.id, 0, new Uint8Array(0));
  expect(isObError(statement.longDataError, 'OBS_SQL_LONG_DATA')).toBe(true);
  expect(statement.longData.get(0)).toHaveLength(10);
  // Dropping the long data releases all of its memory.
  prepared.dropLongData(statement);
  fill();
  expect(statement.longDataError).toBeNull();
});

test('prepared statements are bounded in bytes together; a single one may be longer', () => {
  const prepared = new PreparedStatements();
  const half = sourceOf('x'.repeat(preparedBytesMax / 2));
  const plan = { kind: 'engine', class: 'select', sql: half.text } as const;
  const refusal = /limit of 67108864 bytes/;
  const first = prepared.add(half, 0, null);
  prepared.add(half, 0, null);
  expect(() => prepared.add(sourceOf('x'), 0, null)).toThrow(refusal);
  prepared.remove(first.id);
  expect(() => prepared.add(half, 1, null)).toThrow(refusal);
  expect(() => prepared.add(sourceOf('x'), 0, plan)).toThrow(refusal);
  prepared.add(sourceOf('x'), preparedBytesMax / 2 / preparedParameterBytes - 1, null);
  prepared.clear();
  const longest = prepared.add(sourceOf(half.text.repeat(3)), 0, plan);
  expect(() => prepared.add(sourceOf('x'), 0, null)).toThrow(refusal);
  prepared.remove(longest.id);
  prepared.add(half, 0, plan);
});
