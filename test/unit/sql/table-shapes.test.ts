/** The cache of table shapes. */
import { expect, test, vi } from 'vitest';
import { TableShapes } from '../../../src/sql/table-shapes.ts';

test('a follower reads a table again only when the schema version has changed', async () => {
  const shapes = new TableShapes({ modeChanges: 0, state: () => ({ mode: 'follower' }) });
  const read = vi.fn(async name => ({ name, sql: `version ${read.mock.calls.length}` }));
  const loadAt = async version =>
    (await shapes.load(['t'], read, 'current', async () => version)).shapes.get('t');
  const first = await loadAt(1);
  expect(await loadAt(1)).toBe(first);
  expect(await loadAt(2)).not.toBe(first);
  expect(read).toHaveBeenCalledTimes(2);
  expect(shapes.assumedSchemaVersion).toBeUndefined();
});

test('tenants share the shape of equal tables, and so its translations', async () => {
  const loadIn = async sql => {
    const shapes = new TableShapes({ modeChanges: 0, state: () => ({ mode: 'leader' }) });
    await shapes.load(
      ['t'],
      async name => ({ name, sql }),
      'current',
      async () => 1,
    );
    return shapes.get('t', shapes.assumedSchemaVersion);
  };
  const first = await loadIn('CREATE TABLE t (a INT)');
  expect(await loadIn('CREATE TABLE t (a INT)')).toBe(first);
  expect(await loadIn('CREATE TABLE t (a TEXT)')).toEqual({ name: 't', sql: 'CREATE TABLE t (a TEXT)' });
});

test.each([
  ['snapshot', 1],
  ['uncommitted', undefined],
])('a leader does not assume the schema that it has read in a transaction: %s', async (view, kept) => {
  const shapes = new TableShapes({ modeChanges: 0, state: () => ({ mode: 'leader' }) });
  const load = (seen, version) =>
    shapes.load(
      ['t'],
      async name => ({ name, sql: `${version}` }),
      seen,
      async () => version,
    );
  await load(view, 1);
  expect([shapes.assumedSchemaVersion, shapes.lastSchemaVersion]).toEqual([undefined, kept]);
  await load('current', 1);
  await load(view, 2);
  expect(shapes.assumedSchemaVersion).toBe(1);
});
