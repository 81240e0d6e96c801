/** The shared archive as the observer. It runs on the observer's machine, so the same faults reach it. */
import { ObError } from '../../../src/base/errors.ts';
import type { ObjectStore } from '../../../src/platform/object-store.ts';
import type { LeaseEntry } from '../../../src/role/observer/archive-core.ts';
import { SimulatedMedium } from '../../support/sim/object-store.ts';
import type { Process } from './machines.ts';
import type { ObserverWorld } from './world.ts';

const requestMs = 5_000;
const reset = new ObError('OBS_ARCHIVE_UNAVAILABLE', {
  dest: 'the archive',
  why: 'the connection was reset',
});

/** Release 0.8 takes an entry of any other format for damaged, and knows no readers. */
function asReadByOld(key: string, bytes: Uint8Array | undefined): Uint8Array | undefined {
  if (bytes === undefined || key.includes('/alive-')) return bytes;
  return (JSON.parse(Buffer.from(bytes).toString()) as LeaseEntry).format === 1 ? bytes : Buffer.from('{}');
}

export class ModelArchive {
  readonly medium = new SimulatedMedium();
  /** The sites that read a copy in its place. */
  readonly copies = new Map<string, SimulatedMedium>();
  /** The sites whose requests fail at once. */
  readonly resets = new Set<string>();
  /** The time that a response takes, by site. */
  readonly delaysMs = new Map<string, number>();
  /** The sites that may only read. */
  readonly readers = new Set<string>();
  areSignsUnreadable = false;
  readonly #world: ObserverWorld;

  constructor(world: ObserverWorld) {
    this.#world = world;
  }

  /** What the log of an enrolment says. */
  stored(enrolment: string) {
    const entries = [...this.medium.objects]
      .filter(([key]) => key.startsWith(`leases/${enrolment}/0`))
      .map(([, bytes]) => JSON.parse(Buffer.from(bytes).toString()) as LeaseEntry);
    const state = entries.at(-1)?.state;
    const isWhole = this.medium.objects.has(`leases/${enrolment}/0000000000`);
    return state && isWhole ? { state, waivers: entries.flatMap(({ waivers }) => waivers) } : undefined;
  }

  fill(): () => void {
    const { limit } = this.medium;
    limit.objects = 0;
    this.#world.sim.count('full archives');
    return () => void (limit.objects = Number.POSITIVE_INFINITY);
  }

  reset(site: string): () => void {
    this.resets.add(site);
    return () => void this.resets.delete(site);
  }

  denyWrites(site: string): () => void {
    this.readers.add(site);
    return () => void this.readers.delete(site);
  }

  spoilSigns(): () => void {
    this.areSignsUnreadable = true;
    return () => void (this.areSignsUnreadable = false);
  }

  slow(site: string, ms: number): () => void {
    this.delaysMs.set(site, ms);
    return () => void this.delaysMs.delete(site);
  }

  copyFor(site: string): () => void {
    const copy = new SimulatedMedium();
    for (const [key, bytes] of this.medium.objects) copy.put(key, bytes);
    this.copies.set(site, copy);
    return () => void this.copies.delete(site);
  }

  open(from: Process): ObjectStore {
    const { network, observer, sim } = this.#world;
    const site = from.machine.party;
    const request = <Value>(kind: string, serve: (medium: SimulatedMedium) => Value): Promise<Value> => {
      sim.count(`archive ${kind}`);
      const isSpoiled = kind === 'reads of signs' && this.areSignsUnreadable;
      if (isSpoiled || this.resets.has(site) || (kind === 'writes' && this.readers.has(site)))
        return new Promise((_, reject) => from.after(1, () => reject(reset)));
      return network.call(from, observer.process, requestMs, async () => {
        const value = serve(this.copies.get(site) ?? this.medium);
        const ms = this.delaysMs.get(site);
        if (ms !== undefined) await new Promise<void>(resolve => sim.loop.after(ms, resolve));
        return value;
      });
    };
    const store: Pick<ObjectStore, 'get' | 'put' | 'putIfAbsent' | 'close'> = {
      get: key =>
        request(key.includes('/alive-') ? 'reads of signs' : 'reads', medium =>
          this.#world.site(site).isOld ? asReadByOld(key, medium.get(key)) : medium.get(key),
        ),
      put: (key, bytes) => request('writes', medium => medium.put(key, bytes)),
      putIfAbsent: (key, bytes) =>
        request('writes', medium => {
          const outcome = medium.putIfAbsent(key, bytes);
          const { state, ...entry } = JSON.parse(Buffer.from(bytes).toString()) as LeaseEntry;
          sim.trace?.(
            `${site} puts ${key}, ${outcome}: ${JSON.stringify({ ...state, enrolment: '', ...entry })}`,
          );
          if (outcome === 'exists') sim.count('entries that lost a race');
          else if (entry.waivers.length > 0) sim.count('waivers in the archive');
          return outcome;
        }),
      close: () => Promise.resolve(),
    };
    return store as ObjectStore;
  }
}
