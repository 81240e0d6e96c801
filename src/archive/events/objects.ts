/**
 * The events in an archive: a set of objects (`record-objects.ts`) with a folder for each site. Only that
 * site adds to its folder and merges it. Any site may rewrite an object, for retention or an erasure.
 *
 * The label in a key is `<oldest time>_<newest time>_<number>_<digest of id>_<nonce>`, where the number and
 * the id are those of the object's last event. A listing therefore shows which objects a period needs, and
 * how far a site has archived its history.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import type { ObjectStore } from '../../platform/object-store.ts';
import { keyPart, keyPartText } from '../layout.ts';
import { smallEventObjectsMax } from '../limits.ts';
import { isSmall, type OnDamaged, RecordObjects } from '../record-objects.ts';

const text = z.string();
const count = z.int().min(0);

// An erasure rewrites the objects of other sites, and must keep the fields of a later release.
const eventRecord = z.looseObject({
  id: text,
  /** The position in its site's history. A site that was recovered from an older copy uses some again. */
  number: count,
  site: text,
  siteName: text,
  time: count,
  address: text,
  tenantId: z.int(),
  tenant: text.nullable(),
  module: text,
  event: text,
  detail: z.record(text, z.union([text, z.number(), z.null()])),
});

export type EventRecord = z.output<typeof eventRecord>;

/** What the key of an object says about it. Times are microseconds since 1970. */
export interface EventObject {
  readonly key: string;
  readonly site: string;
  readonly oldest: number;
  readonly newest: number;
  readonly lastNumber: number;
  readonly lastDigest: string;
}

export interface EventQuery {
  readonly since: number;
  readonly until: number;
  readonly limit: number;
  readonly matches: (event: EventRecord) => boolean;
}

export const digestOfId = (id: string): string => hash('sha256', id).slice(0, 12);

function objectAt(key: string): EventObject | undefined {
  const [, site, oldest, newest, lastNumber, lastDigest = ''] =
    /\/([^/]+)\/\w+-(\d+)_(\d+)_(\d+)_([\da-f]+)_[^/]+$/.exec(key) ?? [];
  if (site === undefined) return undefined;
  const numbers = { oldest: Number(oldest), newest: Number(newest), lastNumber: Number(lastNumber) };
  return { key, site: keyPartText(site), ...numbers, lastDigest };
}

/** An event may be stored twice, after a repeated write or an interrupted merge. */
const distinct = (events: readonly EventRecord[]): EventRecord[] => [
  ...new Map(events.map(event => [event.id, event])).values(),
];

export class EventObjects {
  readonly #store: ObjectStore;
  readonly #unique: () => string;

  /** `unique` makes each key new. */
  constructor(store: ObjectStore, unique: () => string) {
    this.#store = store;
    this.#unique = unique;
  }

  /** The objects of one site, or of all. */
  async list(site?: string): Promise<EventObject[]> {
    return (await this.#objects(site).list()).flatMap(key => objectAt(key) ?? []);
  }

  /** Adds a site's next events, in the order of its history. `listed` are that site's objects. */
  async append(site: string, listed: readonly EventObject[], events: readonly EventRecord[]): Promise<void> {
    const objects = this.#objects(site);
    const small = listed.map(({ key }) => key).filter(isSmall);
    const replaced = await objects.read(small.length < smallEventObjectsMax ? [] : small);
    await objects.replace(replaced.keys(), distinct([...replaced.values(), events].flat()), this.#labelOf);
  }

  /** The newest events of all sites that match, oldest first. Reads only the objects that may have one. */
  async newest({ since, until, limit, matches }: EventQuery, onDamaged: OnDamaged): Promise<EventRecord[]> {
    let found: EventRecord[] = [];
    const newestOf = (key: string): number => objectAt(key)?.newest ?? 0;
    await this.#objects().visit({
      order: (one, other) => newestOf(other) - newestOf(one),
      isWanted: key => {
        const [object, from] = [objectAt(key), found.at(-limit)?.time ?? since];
        return object !== undefined && object.newest >= from && object.oldest <= until;
      },
      use: events => {
        const added = events.filter(each => each.time >= since && each.time <= until && matches(each));
        found = distinct([...found, ...added])
          .sort((one, other) => one.time - other.time || one.number - other.number)
          .slice(-limit);
      },
      onDamaged,
    });
    return found;
  }

  /** Replaces each event of the wanted objects with the result of `change`. Null removes it. */
  async rewrite(
    isWanted: (object: EventObject) => boolean,
    change: (event: EventRecord) => EventRecord | null,
    onDamaged?: OnDamaged,
  ): Promise<void> {
    await this.#objects().visit({
      isWanted: key => {
        const object = objectAt(key);
        return object !== undefined && isWanted(object);
      },
      use: async (events, key) => {
        const changed = events.map(change);
        if (changed.every((event, at) => event === events[at])) return;
        const kept = changed.filter(event => event !== null);
        await this.#objects(objectAt(key)?.site).replace([key], kept, this.#labelOf);
      },
      onDamaged,
    });
  }

  /** Deletes each site's events before its time. An object that has only those goes even if it is damaged. */
  async expire(timeOf: (site: string) => number): Promise<void> {
    for (const { key, site, newest } of await this.list())
      if (newest < timeOf(site)) await this.#store.delete(key);
    await this.rewrite(
      ({ site, oldest }) => oldest < timeOf(site),
      event => (event.time < timeOf(event.site) ? null : event),
    );
  }

  #objects(site?: string): RecordObjects<EventRecord> {
    return new RecordObjects(this.#store, { kind: 'events', record: eventRecord }, site && keyPart(site));
  }

  readonly #labelOf = (part: readonly EventRecord[]): string => {
    const [times, last] = [part.map(({ time }) => time), part.at(-1)];
    const end = [last?.number, digestOfId(last?.id ?? '')];
    return [Math.min(...times), Math.max(...times), ...end, this.#unique()].join('_');
  };
}
