/**
 * The manifest chain in the store: finds its head, reads it and appends to it. The writer that creates
 * manifest n+1 decides what follows n; this exclusive creation is the epoch fence. The head is found by
 * probing numbers. A hint gives the starting point, and may be stale or missing. A copy of an archive may
 * have a hole, at which probing stops, so a search without a known head also lists the manifests above it.
 *
 * Old manifests are deleted, so an absent number may have existed: a writer paused for days on an old head
 * could create it again and mistake it for the next one. Milestones (multiples of `manifestMilestone`)
 * prevent that. They are never deleted, and a manifest between two milestones is deleted only after the upper
 * one was created. The upper milestone is therefore checked AFTER a number was found absent or was created.
 * If it is absent, nothing in this range had been deleted: the absent number never existed, and the created
 * manifest is the first with its number. If it is present, the result is discarded and the head is searched
 * again from the milestones, which have no gaps from the first. This needs no clock, hint or LIST, only the
 * read-after-write consistency that `putIfAbsent` already requires.
 *
 * A prunable chain also loses manifests before their milestone exists, and has nearer guards for that
 * (`pruning-core.ts`). A permanent flag precedes the first deletion between two of its milestones. The guards
 * are probed only if that flag exists, so the check of a busy tenant still takes one request.
 *
 * Maintains H3, H4 and H8. A chain that does not fold, or whose hashes do not link, is OBS_ARCHIVE_CORRUPT.
 */
import { assert } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { RoleEpoch, WallMicros } from '../../base/scalars.ts';
import {
  decodeManifest,
  encodeManifest,
  type Manifest,
  type ManifestRecord,
  noHash,
  splitManifest,
} from '../../codec/manifest.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { applyManifest, type ChainHead, emptyArchive, milestoneOf, walkOf } from './chain-core.ts';
import { guardsOf, isFullStateDue, mayPrune } from './pruning-core.ts';
import type { TenantLayout } from '../layout.ts';
import { manifestMilestone, manifestWalkMax } from '../limits.ts';
import { type ArchivedLog, sha256 } from '../segment-file.ts';
import { objectExists, unlessCold } from '../store/cold-storage.ts';
import { listAll } from '../store/listing.ts';
import { pipelined } from '../store/pipeline.ts';

export const emptyChain: ChainHead = { state: emptyArchive, hash: noHash, fullAt: 0 };

export interface ManifestDraft {
  readonly epoch: RoleEpoch;
  readonly siteId: string;
  readonly nonce: string;
  readonly wall: WallMicros;
  readonly records: readonly ManifestRecord[];
}

export interface ManifestLink {
  readonly manifest: Manifest;
  readonly hash: string;
}

const parallelReads = 16;
const unlinkedText = 'its hash link does not match the previous manifest';

const hashOf = (stored: Uint8Array): string => sha256(splitManifest(stored).manifest);

const orDamage = <Result>(work: Promise<Result>): Promise<Result | ObError> =>
  work.catch((error: unknown) => {
    if (isObError(error) && error.kind === 'corrupt') return error;
    throw error;
  });

export class ManifestChain {
  readonly #store: ObjectStore;
  readonly #layout: TenantLayout;
  readonly #log: ArchivedLog;

  constructor(store: ObjectStore, layout: TenantLayout, log: ArchivedLog) {
    this.#store = store;
    this.#layout = layout;
    this.#log = log;
  }

  /** Loads the newest manifest. Given a `known` head, two requests usually confirm that none is newer. */
  async load(known: ChainHead | null = null): Promise<ChainHead> {
    if (known !== null && known.state.number > 0) {
      const followed = await this.#follow(known);
      if (followed !== undefined) return followed;
    }
    for (let tried = 0; ;) {
      const { number: newest, link } = await this.#newest();
      if (link === null) return emptyChain;
      try {
        if (isObError(link)) throw link;
        return await this.#fold(link);
      } catch (error) {
        // A slow reader starts again if the manifests that it folds were removed meanwhile.
        if (!isObError(error) || error.kind !== 'corrupt' || newest <= tried) throw error;
        tried = newest;
        if ((await this.#firstOf([newest + 1, ...guardsOf(newest)])) === undefined) throw error;
      }
    }
  }

  /**
   * As `load`, but if manifests are missing or damaged, it returns the newest head that folds without them,
   * and the reason why the next does not. Nothing may be appended to such a head.
   */
  async loadWhole(known: ChainHead | null): Promise<{ readonly head: ChainHead; readonly broken?: ObError }> {
    const loaded = await orDamage(this.load(known));
    if (!isObError(loaded)) return { head: loaded };
    let head = await this.#newestFullState();
    for (;;) {
      const number = head.state.number + 1;
      const link = await orDamage(this.required(number));
      if (isObError(link)) return { head, broken: link };
      const next = linked(head, link);
      if ('why' in next) return { head, broken: this.#corrupt(number, next.why) };
      head = next;
    }
  }

  /** Yields the manifests above a number that are listed and intact, whether or not they link. */
  async *readableAfter(number: number): AsyncGenerator<Manifest> {
    for await (const { manifest } of this.#readable(await this.#listAfter(number))) yield manifest;
  }

  async *#readable(numbers: readonly number[]): AsyncGenerator<ManifestLink> {
    for await (const link of pipelined(numbers, parallelReads, number => orDamage(this.required(number))))
      if (!isObError(link)) yield link;
  }

  async #newestFullState(): Promise<ChainHead> {
    for await (const link of this.#readable((await this.#listAfter(0)).toReversed())) {
      const head = fullStateOf(link);
      if (!('why' in head)) return head;
    }
    return emptyChain;
  }

  /**
   * As `load`, and also right if the store has lost `known`, or the manifest after it. Two more requests. The
   * `expected` new manifests are read together.
   */
  async reload(known: ChainHead | null, expected = 0): Promise<ChainHead> {
    if (known === null || known.state.number === 0) return this.load();
    const hinting = this.readHint();
    const [isHeld, hint, head] = await Promise.all([
      this.holds(known),
      hinting,
      this.#follow(known, hinting, expected),
    ]);
    if (!isHeld || head === undefined) return this.load();
    return hint > head.state.number && (await this.#exists(hint)) ? this.load() : head;
  }

  /** Whether the store still has this very manifest. A store that was put back to an older copy does not. */
  async holds({ state, hash }: ChainHead): Promise<boolean> {
    if (state.number === 0) return true;
    const bytes = await unlessCold(this.#store.get(this.#layout.manifest(state.number)), null);
    // A copy that was put back has new objects, so one that has aged into cold storage is the known one.
    return bytes === null || (bytes !== undefined && hashOf(bytes) === hash);
  }

  /** One manifest, checked by itself; undefined if there is none of that number. */
  async read(number: number): Promise<ManifestLink | undefined> {
    const key = this.#layout.manifest(number);
    const bytes = await this.#store.get(key);
    if (bytes === undefined) return undefined;
    const dest = this.#store.name;
    const decoded = decodeManifest(bytes);
    if (decoded.kind === 'newer')
      throw new ObError('OBS_ARCHIVE_FORMAT_NEWER', { dest, key, version: decoded.version });
    if (decoded.kind === 'problem') throw this.#corrupt(number, decoded.why);
    const { manifest } = decoded;
    if (manifest.number !== number)
      throw this.#corrupt(number, `it contains manifest number ${manifest.number}`);
    if (manifest.incarnation !== this.#log.incarnation || manifest.stream !== this.#log.stream) {
      throw new ObError('OBS_ARCHIVE_FOREIGN', {
        dest,
        found: `a manifest of tenant incarnation ${manifest.incarnation}`,
        wanted: `tenant incarnation ${this.#log.incarnation}`,
      });
    }
    return { manifest, hash: hashOf(bytes) };
  }

  /**
   * Creates the manifest after `head`. Returns the new head, or `lost` when another manifest of that number
   * was there first, or the chain went on so far that only a `load` tells. Throws OBS_ARCHIVE_DIVERGED (a
   * claim's cut is not on the archived history), OBS_ARCHIVE_OUTCOME_UNKNOWN or OBS_ARCHIVE_UNAVAILABLE; then
   * only a fresh `load` tells.
   */
  async append(head: ChainHead, draft: ManifestDraft, inline?: Uint8Array): Promise<ChainHead | 'lost'> {
    const number = head.state.number + 1;
    const { keptFrom } = head;
    const link: Omit<Manifest, 'fullAt' | 'state'> = {
      number,
      previousHash: head.hash,
      incarnation: this.#log.incarnation,
      stream: this.#log.stream,
      keptFrom,
      ...draft,
    };
    const step = applyManifest(head.state, { ...link, fullAt: number, state: null });
    if (step.kind === 'broken') {
      const [first] = draft.records;
      assert(first?.kind === 'claim' && first.cut !== null, `an own manifest follows the chain: ${step.why}`);
      // The caller's history was never the archived one.
      throw new ObError('OBS_ARCHIVE_DIVERGED', { dest: this.#store.name, lsn: first.cut.lsn });
    }
    const { state } = step;
    const isFull =
      head.fullAt === 0 || number - head.fullAt >= walkOf(state) || isFullStateDue(head, draft.wall);
    const fullAt = isFull ? number : head.fullAt;
    const manifest = encodeManifest({ ...link, fullAt, state: isFull ? state : null });
    const bytes = inline === undefined ? manifest : Buffer.concat([manifest, inline]);
    if ((await this.#store.putIfAbsent(this.#layout.manifest(number), bytes)) === 'exists') return 'lost';
    if (await this.#isPassedAfterWrite(number, keptFrom)) return 'lost';
    return { state, hash: hashOf(bytes), fullAt, keptFrom };
  }

  /** Tells readers where to begin. Losing or overtaking each other is harmless. */
  async hint(number: number): Promise<void> {
    await this.#store.put(this.#layout.head, new TextEncoder().encode(`${number}\n`));
  }

  /**
   * Removes manifests from number `from` (null: the first that is left) to below `below`, at most `max` and
   * lowest first, but for the milestones. Returns where to go on. `below` is what `removableBelow` says of a
   * head that was there, and `keptFrom` is that head's.
   */
  async removeOld(from: number | null, below: number, max: number, keptFrom?: number): Promise<number> {
    assert(below % manifestMilestone === 0, 'whole stretches are removed');
    const start = from ?? (await this.firstLeft(below, keptFrom));
    const end = Math.min(below, start + max);
    const numbers = Array.from({ length: end - start }, (_, index) => start + index);
    await this.#remove(
      numbers.filter(number => number % manifestMilestone !== 0),
      keptFrom,
    );
    return end;
  }

  /** The stored manifests that `head` allows to be pruned, including any that a stale writer has left. */
  async prunable(head: ChainHead): Promise<number[]> {
    if ((head.keptFrom ?? 1) === 1) return [];
    return (await this.#listAfter(0)).filter(number => mayPrune(head, number));
  }

  /** The key of the flag for `head`'s stretch, if manifests there were pruned and the flag is gone. */
  async lostFlag(head: ChainHead): Promise<string | undefined> {
    const milestone = milestoneOf(head.state.number);
    // A purge deletes the lowest first, and only after it has stored the flag.
    const first = Math.max(2, milestone + 1);
    if (!mayPrune(head, first) || (await this.#exists(first))) return undefined;
    return (await this.#isFlagged(milestone)) ? undefined : this.#layout.pruned(milestone);
  }

  /** Deletes the manifests among these retired objects that may be pruned. Returns the other keys. */
  async prune(head: ChainHead, keys: readonly string[]): Promise<readonly string[]> {
    const { manifests } = this.#layout;
    const numberOf = (key: string): number => Number(key.slice(manifests.length));
    const pruned = keys.filter(key => key.startsWith(manifests) && mayPrune(head, numberOf(key)));
    // A store that was put back may need these manifests again.
    if (pruned.length > 0 && (await this.holds(head)))
      await this.#remove(pruned.map(numberOf), head.keptFrom);
    return keys.filter(key => !pruned.includes(key));
  }

  async #remove(numbers: readonly number[], keptFrom: number | undefined): Promise<void> {
    for (const milestone of new Set(keptFrom === undefined ? [] : numbers.map(milestoneOf)))
      if (!(await this.#isFlagged(milestone)))
        await this.#store.put(this.#layout.pruned(milestone), Buffer.from('Fencing needs this object.\n'));
    for (const number of numbers) await this.#store.delete(this.#layout.manifest(number));
  }

  /** The newest manifest, or 0, and the number from which on every manifest up to it is there. */
  async span(): Promise<{ readonly oldest: number; readonly newest: number }> {
    const { number: newest, link } = await this.#newest();
    const intact = isObError(link) && newest > 1 ? await this.#readOrRefusal(newest - 1) : link;
    const keptFrom = (isObError(intact) ? undefined : intact?.manifest.keptFrom) ?? 1;
    let at = milestoneOf(newest);
    for (; at > keptFrom; at -= manifestMilestone) {
      const first = Math.max(keptFrom, at - manifestMilestone + 1);
      // Deletion starts at the lowest. A lone manifest may be from a stalled writer, and has no successor.
      if (!(await this.#exists(first)) || !(await this.#exists(first + 1))) break;
    }
    return { oldest: Math.max(keptFrom, at), newest };
  }

  /** Where the removal of manifests below this milestone continues. Purges remove those below `keptFrom`. */
  async firstLeft(below: number, keptFrom?: number): Promise<number> {
    const lowest = keptFrom === undefined ? 1 : Math.max(2, keptFrom);
    let at = below;
    // Highest are removed last.
    while (at > lowest && (await this.#exists(at - 1))) at -= manifestMilestone;
    const first = Math.max(lowest, at + 1);
    if (at === below || (await this.#exists(first))) return first;
    // A tenant may cool before a whole stretch is removed, so the next archiver must not begin it again.
    const [left] = await this.#listAfter(first - 1);
    return Math.min(left ?? below, at + manifestMilestone - 1);
  }

  /** Reads more manifests at a time the further the chain has moved, or its hint says that it has. */
  async #follow(known: ChainHead, hint?: Promise<number>, expected = 0): Promise<ChainHead | undefined> {
    let head = known;
    for (let length = Math.min(parallelReads, expected + 1), walked = 0; walked < manifestWalkMax;) {
      const first = head.state.number + 1;
      for (const link of await Promise.all(Array.from({ length }, (_, index) => this.read(first + index)))) {
        const next = link === undefined ? undefined : linked(head, link);
        if (next === undefined || 'why' in next) {
          if ((await this.guardAbove(head.state.number, head.keptFrom)) !== undefined) return undefined;
          if (next === undefined) return head;
          if (!(await this.holds(head))) return undefined;
          throw this.#corrupt(head.state.number + 1, next.why);
        }
        head = next;
      }
      walked += length;
      length = Math.min(parallelReads, Math.max(walked, ((await hint) ?? 0) - head.state.number + 2));
    }
    return undefined;
  }

  async #fold(last: ManifestLink): Promise<ChainHead> {
    const newest = last.manifest.number;
    const linkAt = async (number: number): Promise<ManifestLink> =>
      number === newest ? last : this.required(number);
    const { fullAt } = last.manifest;
    let head: ChainHead | null = null;
    for (let number = fullAt; number <= newest; number += parallelReads) {
      const count = Math.min(parallelReads, newest - number + 1);
      const links = await Promise.all(Array.from({ length: count }, (_, index) => linkAt(number + index)));
      for (const link of links) {
        const next: Linked = head === null ? fullStateOf(link) : linked(head, link);
        if ('why' in next) throw this.#corrupt(link.manifest.number, next.why);
        head = next;
      }
    }
    if (head === null) throw this.#corrupt(newest, 'it names a later manifest as its full state');
    return head;
  }

  /** Throws OBS_ARCHIVE_OBJECT_MISSING, and what `read` does. */
  async required(number: number): Promise<ManifestLink> {
    const link = await this.read(number);
    if (link !== undefined) return link;
    throw this.missing(number);
  }

  unlinked(number: number): ObError {
    return this.#corrupt(number, unlinkedText);
  }

  missing(number: number): ObError {
    return new ObError('OBS_ARCHIVE_OBJECT_MISSING', {
      dest: this.#store.name,
      key: this.#layout.manifest(number),
    });
  }

  /**
   * Finds and reads the newest manifest. An empty chain has number 0 and no link. The search starts at the
   * hint, and continues from a guard if the hint is wrong.
   */
  async #newest(): Promise<{ readonly number: number; readonly link: ManifestLink | ObError | null }> {
    const hint = await this.readHint();
    const [listed, last] = await Promise.all([this.#listAfter(hint - 1), this.#lastOf(hint, 1)]);
    const isValid = hint === 0 || listed[0] === hint || (await this.#exists(hint));
    let newest = await this.#pastHoles(
      isValid ? last : await this.#lastOf(0, 1),
      isValid ? listed : undefined,
    );
    for (;;) {
      const link = newest === 0 ? null : await this.#readOrRefusal(newest);
      const guard = await (isObError(link)
        ? this.#firstOf(guardsOf(newest))
        : this.guardAbove(newest, link?.manifest.keptFrom));
      if (guard === undefined) return { number: newest, link };
      const isMilestone = guard % manifestMilestone === 0;
      newest = await this.#lastOf(isMilestone ? await this.#lastOf(guard, manifestMilestone) : guard, 1);
    }
  }

  #readOrRefusal(number: number): Promise<ManifestLink | ObError> {
    return this.required(number).catch((error: unknown) => {
      if (isObError(error) && (error.kind === 'corrupt' || error.kind === 'invalid')) return error;
      throw error;
    });
  }

  /** A writer that took a hole for the end would fill it, and no later manifest would link again. */
  async #pastHoles(probed: number, listed?: readonly number[]): Promise<number> {
    const highest = (listed ?? (await this.#listAfter(probed))).at(-1) ?? 0;
    return highest > probed && (await this.#exists(highest)) ? this.#lastOf(highest, 1) : probed;
  }

  async #listAfter(number: number): Promise<number[]> {
    const { manifests } = this.#layout;
    const keys = await listAll(this.#store, manifests, number < 1 ? '' : this.#layout.manifest(number));
    const names = keys.map(key => key.slice(manifests.length));
    return names
      .filter(name => /^0{5}\d{15}$/.test(name))
      .map(Number)
      .filter(each => each > 0);
  }

  /**
   * Finds the last existing number in the gapless sequence that starts at `from` and advances by `unit`. The
   * search steps double, then halve.
   */
  async #lastOf(from: number, unit: number): Promise<number> {
    let low = from;
    let step = unit;
    while (await this.#exists(low + step)) {
      low += step;
      step *= 2;
      assert(Number.isSafeInteger(low + step), 'manifest numbers are bounded');
    }
    let high = low + step;
    while (high - low > unit) {
      const middle = low + Math.floor((high - low) / unit / 2) * unit;
      if (await this.#exists(middle)) low = middle;
      else high = middle;
    }
    return low;
  }

  /** Returns a later manifest if this number, or the next, may have been deleted before the call. */
  async guardAbove(number: number, keptFrom: number | undefined): Promise<number | undefined> {
    const milestone = milestoneOf(number);
    if (keptFrom !== undefined && (await this.#isFlagged(milestone))) return this.#firstOf(guardsOf(number));
    // A stale writer may have put a prunable first manifest into a chain of the other kind.
    return keptFrom === undefined || number === 1
      ? this.#firstOf([milestone + manifestMilestone])
      : undefined;
  }

  /** Probes one at a time, because a guard may be deleted as soon as the next exists. */
  async #firstOf(numbers: readonly number[]): Promise<number | undefined> {
    for (const number of numbers) if (await this.#exists(number)) return number;
    return undefined;
  }

  #isFlagged(milestone: number): Promise<boolean> {
    return objectExists(this.#store, this.#layout.pruned(milestone));
  }

  /** The manifest may be in the chain: no failure of the question may say that it is not. */
  async #isPassedAfterWrite(number: number, keptFrom: number | undefined): Promise<boolean> {
    try {
      return (await this.guardAbove(number, keptFrom)) !== undefined;
    } catch (error) {
      if (!isObError(error)) throw error;
      const key = this.#layout.manifest(number);
      throw new ObError(
        'OBS_ARCHIVE_OUTCOME_UNKNOWN',
        { dest: this.#store.name, key, why: error.message },
        error,
      );
    }
  }

  /** The number of a manifest that has existed, or 0. */
  async readHint(): Promise<number> {
    const bytes = await unlessCold(this.#store.get(this.#layout.head), undefined);
    const text = bytes === undefined ? '' : new TextDecoder().decode(bytes.subarray(0, 32)).trim();
    return /^[1-9][0-9]{0,14}$/.test(text) ? Number(text) : 0;
  }

  #exists(number: number): Promise<boolean> {
    return objectExists(this.#store, this.#layout.manifest(number));
  }

  #corrupt(number: number, why: string): ObError {
    return new ObError('OBS_ARCHIVE_CORRUPT', {
      dest: this.#store.name,
      key: this.#layout.manifest(number),
      why,
    });
  }
}

type Linked = ChainHead | { readonly why: string };

const fullStateOf = ({ manifest: { state, number, keptFrom }, hash }: ManifestLink): Linked =>
  state?.number === number ? { state, hash, fullAt: number, keptFrom } : { why: 'it has no full state' };

function linked(head: ChainHead, { manifest, hash }: ManifestLink): Linked {
  if (manifest.previousHash !== head.hash) return { why: unlinkedText };
  const step = applyManifest(head.state, manifest);
  return step.kind === 'broken'
    ? step
    : { state: step.state, hash, fullAt: manifest.fullAt, keptFrom: manifest.keptFrom };
}
