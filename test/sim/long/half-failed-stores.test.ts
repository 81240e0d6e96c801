/** The simulator's half-failures reach the product as a real directory's or bucket's would. */
import { expect, test } from 'vitest';
import { openObjectStore } from '../../../src/archive/store/open.ts';
import { must } from '../../../src/base/assert.ts';
import type { ObError } from '../../../src/base/errors.ts';
import type { ObjectStore } from '../../../src/platform/object-store.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { ColdSites, servingAt } from '../clusters/cold-sites.ts';
import type { Site } from '../clusters/server.ts';
import { halfFailures } from '../clusters/store-views.ts';

const outcomeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    value => (value === undefined ? 'missing' : 'ok'),
    (error: ObError) => error.code.replace('OBS_ARCHIVE_', ''),
  );

class Stores extends ColdSites {
  isBucket = false;
  /** The outcomes of reading an old object, reading a new one, and writing. */
  readonly outcomes: Record<string, string> = {};

  protected override async play(): Promise<Record<string, number>> {
    const { a, b, archive, scheduler } = this;
    if (this.isBucket) await scheduler.io(archive.useBucket());
    await this.startServers();
    const [store, other] = [await this.#open(a), await this.#open(b)];
    const bytes = new Uint8Array(10);
    await store.put('old', bytes);
    await scheduler.io(archive.keepCopy());
    await store.put('new', bytes);
    for (const state of halfFailures.filter(each => this.isBucket || each !== 'cold-storage')) {
      archive.fail(state, [a]);
      const requests = [store.get('old'), store.get('new'), store.putIfAbsent(state, bytes)];
      this.outcomes[state] = (await Promise.all(requests.map(outcomeOf))).join(' ');
      expect(await outcomeOf(other.get('new')), `${state} at the other site`).toBe('ok');
    }
    archive.fail('full', [a]);
    await store.delete('new');
    expect(await store.putIfAbsent('room', bytes)).toBe('created');
    archive.heal();
    expect(await outcomeOf(store.get('older'))).toBe('missing');
    return {};
  }

  #open(site: Site): Promise<ObjectStore> {
    const { clock, random, variables } = must(servingAt(site)[0], 'a server').parts.host;
    const timing = { requestMs: 100, operationMs: 200 };
    const environment = { clock, random, variables, timing, dataDirectory: null, access: 'begin' } as const;
    return openObjectStore(this.archive.location, environment);
  }
}

test.each(['directory', 'bucket'])('a %s half fails at one site', async kind => {
  const world = Object.assign(new Stores([1, 1], new SimRandom(1)), { isBucket: kind === 'bucket' });
  await world.run();
  const unmarked = world.isBucket ? 'missing missing ok' : 'missing missing NO_DESTINATION';
  expect(world.outcomes).toEqual({
    silent: `UNAVAILABLE UNAVAILABLE ${world.isBucket ? 'OUTCOME_UNKNOWN' : 'UNAVAILABLE'}`,
    empty: unmarked,
    foreign: unmarked,
    older: 'ok missing ok',
    'read-only': 'ok ok DENIED',
    full: 'ok ok FULL',
    denied: 'DENIED DENIED DENIED',
    ...(world.isBucket && { 'cold-storage': expect.stringMatching(/^[A-Z_]+ ok ok$/) }),
  });
});
