/** The cache of table shapes. */
import { expect, test, vi } from 'vitest';
import { TableShapes } from '../../../src/sql/table-shapes.ts';

test('a follower reads a table again only when the schema version has changed', async () => {
  const shapes = new TableShapes({ modeChanges: 0, state: () => ({ mode: 'follower' }) });
  const read = vi.fn(async name => ({ name, sql: `version ${read.mock.calls.length}` }));
  const loadAt = async version =>
    (await shapes.load(['t'], read, false, async () => version)).shapes.get('t');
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
      false,
      async () => 1,
    );
    return shapes.get('t', shapes.assumedSchemaVersion);
  };
  const first = await loadIn('CREATE TABLE t (a INT)');
  expect(await loadIn('CREATE TABLE t (a INT)')).toBe(first);
  expect(await loadIn('CREATE TABLE t (a TEXT)')).toEqual({ name: 't', sql: 'CREATE TABLE t (a TEXT)' });
});
