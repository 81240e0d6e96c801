import { expect, test } from 'vitest';
import { copyObjects } from '../../../src/archive/copy.ts';
import { noFaults, SimulatedMedium, SimulatedStore } from '../../support/sim/object-store.ts';
import { VirtualTime } from '../../support/sim/virtual-time.ts';

type Objects = Record<string, string>;

/** Returns the outcome, and what the target holds afterwards. */
async function copy(
  source: Objects,
  target: Objects,
  name = 's3://bucket/old-2',
): Promise<[unknown, Objects]> {
  const time = new VirtualTime();
  const open = (location: string, objects: Objects) => {
    const medium = new SimulatedMedium();
    for (const [key, text] of Object.entries(objects)) medium.put(key, Buffer.from(text));
    return {
      medium,
      store: new SimulatedStore(medium, time, { name: location, draw: () => 0.5, faults: noFaults }),
    };
  };
  const [from, to] = [open('s3://bucket/old?as_of=2026-12-18T15:13:00Z', source), open(name, target)];
  const outcome = await time.until(copyObjects(from.store, to.store, () => {}).catch(error => error.code));
  return [outcome, Object.fromEntries([...to.medium.objects].map(([key, bytes]) => [key, String(bytes)]))];
}

const source = { a: 'one', b: 'two' };

test('a copy continues an interrupted one, and fails if there is nothing to copy', async () => {
  expect(await copy({ ...source, 'folder/': '' }, { a: 'one' })).toEqual([{ objects: 2, bytes: 6 }, source]);
  expect(await copy({}, {})).toEqual(['OBS_ARCHIVE_NO_TENANT', {}]);
});

test('a copy leaves out the leases, which it would go on granting', async () => {
  expect(await copy({ ...source, 'leases/pair/1': 'enrol' }, {})).toEqual([{ objects: 2, bytes: 6 }, source]);
});

test.each<[Objects, string?]>([
  [{ b: 'other' }],
  [{ c: 'more' }],
  [{}, 's3://bucket/old'],
  [{}, 's3://bucket/old/inner'],
])('a copy adds nothing to another archive or to its source (%j)', async (target, name?: string) => {
  expect(await copy(source, target, name)).toEqual(['OBS_ARCHIVE_COPY_REFUSED', target]);
});
