/**
 * Reads log from an archive, for a standby that follows it and for restores. Every byte is verified against
 * the hash in its manifest, its segment header and the checksum chain from the previous segment. A failed
 * check is an error and is never skipped. The reader polls for the next manifest; change notifications only
 * make it poll sooner.
 *
 * Maintains D1 (only the chain's own history is returned) and D7 (history truncated by a newer epoch is
 * rejected).
 */
import { assert, unreachable } from '../base/assert.ts';
import { isObError, isSurvivable, ObError } from '../base/errors.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import { type Lsn, lsn, type RoleEpoch, roleEpoch, type Scn, scn, scnUnlimited } from '../base/scalars.ts';
import { samePosition } from '../codec/clog.ts';
import type { EpochRecord, SegmentRecord } from '../codec/manifest.ts';
import { type Clock, sleep } from '../platform/clock.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { type ArchivedTenant, findTenant, type WantedTenant } from './archive-format.ts';
import { type ArchiveHead, cutSince, headOf, locate } from './chain/archive-head.ts';
import type { ChainHead } from './chain/chain-core.ts';
import { ClockSpans } from './clock-spans.ts';
import { TenantLayout } from './layout.ts';
import { archivePollMs, callAwaitedMs, callPollMs, readerRecheckMs } from './limits.ts';
import { emptyChain, ManifestChain } from './chain/manifest-chain.ts';
import { QuietMarkers } from './watermark/quiet-markers.ts';
import type { IndexedChunk } from './segment-file.ts';
import { SegmentShelf } from './segment-shelf.ts';
import { type ArchiveLife, lifeOf } from './watermark/beacon.ts';
import { describesChain, type QuietEvidence } from './watermark/core.ts';

export interface ArchiveReaderOptions {
  readonly store: ObjectStore;
  readonly clock: Clock;
  /** The tenant to read. It may be omitted if the archive holds only one. */
  readonly identity?: WantedTenant;
  /** A head of this tenant's chain that the caller has already read. */
  readonly known?: ChainHead | null;
  /** The reader stays at `known`, and never reads the chain (`salvage.ts`). */
  readonly isPinned?: boolean;
  readonly onHead?: (head: ChainHead) => void;
}

export interface CompleteHead extends ArchiveHead {
  readonly quiet: readonly QuietEvidence[];
  readonly life: ArchiveLife;
}

interface OpenArchive {
  readonly tenant: ArchivedTenant;
  readonly layout: TenantLayout;
  readonly chain: ManifestChain;
  readonly shelf: SegmentShelf;
}

export class ArchiveReader {
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  readonly #wanted: WantedTenant;
  readonly #onHead: ArchiveReaderOptions['onHead'];
  readonly #isPinned: boolean;
  #archive: OpenArchive | null = null;
  #head: ChainHead;
  #recheckAt = 0;
  /** The newest epoch under which log was returned. */
  #readUnder: RoleEpoch = roleEpoch(0);
  #current: { readonly key: string; readonly indexed: IndexedChunk } | null = null;
  #ahead: { readonly key: string; readonly indexed: Promise<IndexedChunk> } | null = null;

  constructor(options: ArchiveReaderOptions) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#wanted = options.identity ?? {};
    this.#onHead = options.onHead;
    this.#isPinned = options.isPinned ?? false;
    this.#head = options.known ?? emptyChain;
  }

  /**
   * What the chain says now. Throws OBS_ARCHIVE_NO_TENANT, OBS_ARCHIVE_FOREIGN, OBS_ARCHIVE_TENANT_AMBIGUOUS,
   * OBS_ARCHIVE_FORMAT_NEWER, OBS_ARCHIVE_CORRUPT, OBS_ARCHIVE_UNAVAILABLE.
   */
  async head(): Promise<ArchiveHead> {
    const { tenant } = await this.#refresh();
    return headOf(tenant, this.#head.state);
  }

  /** Like `head`, but with an idle tenant's checkpoint SCN. Also returns the evidence for this head. */
  async completeHead(): Promise<CompleteHead> {
    const { tenant } = await this.#open();
    const evidence = await new QuietMarkers(this.#store, tenant.incarnation).evidence();
    // If the store was put back, a claim may have a lower number than the known head.
    this.#recheckAt = 0;
    await this.#refresh();
    const { state } = this.#head;
    const quiet = evidence.filter(({ marker }) => describesChain(marker, state));
    const head = { ...headOf(tenant, state, quiet), quiet };
    return { ...head, life: lifeOf(head, evidence, this.#clock.wall()) };
  }

  /**
   * The head for a restore up to `until`, or up to now. A primary that holds that log back is asked to
   * archive it first. If it has died, or this reader may not write, the head is that of the archive as it is.
   */
  async currentHead(until: Scn | null): Promise<ArchiveHead> {
    const wanted = Math.min(until ?? Number.POSITIVE_INFINITY, this.#clock.wall());
    const giveUpAt = this.#clock.now() + callAwaitedMs;
    let head = await this.completeHead();
    const beacon = this.#isPinned ? null : head.life.beacon;
    while (beacon !== null && head.checkpointScn < wanted && this.#clock.now() < giveUpAt) {
      if (!(await this.#askForHeldLog(head))) break;
      await sleep(this.#clock, callPollMs);
      head = await this.completeHead();
    }
    return until === null ? headOf(head.tenant, this.#head.state) : head;
  }

  /** Does nothing unless the primary holds log back. Returns false if the request cannot be stored. */
  async #askForHeldLog({ tenant, life: { beacon } }: CompleteHead): Promise<boolean> {
    try {
      if (beacon !== null) await new QuietMarkers(this.#store, tenant.incarnation).sendNotice(beacon, true);
      return true;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return false;
    }
  }

  /** The chain's epochs, each with the SCN up to which the archive is known to hold its history. */
  async archivedEpochs(): Promise<(EpochRecord & { readonly untilScn: Scn })[]> {
    const { epochs, checkpointScn } = await this.currentHead(scnUnlimited);
    const { segments } = this.#head.state;
    return epochs.map((own, index) => {
      const later = epochs.slice(index + 1);
      const ends = [checkpointScn, ...later.flatMap(({ cut }) => cut?.scn ?? [])];
      const [next] = later;
      // If the start of the following epoch is unknown, only what this one has archived itself is certain.
      if (next !== undefined && (next.epoch > own.epoch + 1 || next.cut === null))
        ends.push((own.sealed ?? segments.findLast(({ epoch }) => epoch <= own.epoch)?.end)?.scn ?? scn(0));
      return { ...own, untilScn: scn(Math.min(...ends)) };
    });
  }

  /** Returns a warning if a wrong clock may make the state at that SCN differ from the state at that time. */
  async clockWarning(until: Scn | null): Promise<string | null> {
    if (until === null) return null;
    const { tenant } = await this.#open();
    return new ClockSpans(this.#store, this.#clock, tenant.incarnation).warning(this.#head.state, until);
  }

  /** Finds the tenant, without reading its chain. Throws what `head` does about the format. */
  async open(): Promise<ArchivedTenant> {
    return (await this.#open()).tenant;
  }

  /** Frees the cached segments. */
  rest(): void {
    this.#current = null;
    this.#ahead = null;
  }

  /**
   * Whole groups from `from`, a group boundary; at least one group, as many as `bytesMax` allows. Undefined
   * at the archived end, also when `from` is above it (the other site's archiver is behind). With a position,
   * its checksum must be the archive's. `readUnder` is the newest epoch the caller's log is known to belong
   * to.
   *
   * Throws OBS_ARCHIVE_GAP, OBS_ARCHIVE_DIVERGED, OBS_ARCHIVE_CORRUPT, OBS_ARCHIVE_OBJECT_MISSING and what
   * `head` does.
   */
  async read(
    from: Lsn | LogPosition,
    bytesMax: number,
    readUnder: RoleEpoch = this.#readUnder,
  ): Promise<LogChunk | undefined> {
    assert(bytesMax > 0, 'a read asks for something');
    const at = typeof from === 'number' ? from : from.lsn;
    let chunk = await this.#readKnown(at, bytesMax, readUnder);
    if (chunk === undefined) {
      await this.#refresh();
      chunk = await this.#readKnown(at, bytesMax, readUnder);
    }
    const start = chunk?.start ?? this.#positionAtEnd(at);
    if (typeof from !== 'number' && start !== null && !samePosition(start, from)) throw this.#diverged(at);
    if (chunk !== undefined) this.#readUnder = roleEpoch(Math.max(this.#readUnder, this.#epoch()));
    return chunk;
  }

  /**
   * Resolves when the archive has the log to that LSN, from any writer. Throws OBS_ARCHIVE_NO_TENANT where
   * it holds none, OBS_ARCHIVE_NOT_RUNNING when no more comes, and what `read` does.
   */
  async reaches(position: LogPosition, withinMs: number): Promise<void> {
    const giveUpAt = this.#clock.now() + withinMs;
    for (;;) {
      const { tenant, end, rounds } = await this.head();
      const dest = this.#store.name;
      if (end === null) throw new ObError('OBS_ARCHIVE_NO_TENANT', { dest, wanted: tenant.name });
      if (end.lsn >= position.lsn) break;
      const round = rounds.at(-1)?.status;
      const left = giveUpAt - this.#clock.now();
      if (left <= 0 || round === 'STOP' || round === 'INTERRUPTED') {
        const why = `${dest} ends at LSN ${end.lsn}`;
        throw new ObError('OBS_ARCHIVE_NOT_RUNNING', { tenant: tenant.name, why });
      }
      if (!(await this.waitForMore(Math.min(left, callPollMs))))
        await this.#askForHeldLog(await this.completeHead());
    }
    await this.confirm(position);
  }

  /**
   * Throws OBS_ARCHIVE_DIVERGED unless the archive's history goes through there (checksums are chained: then
   * all before it is the same too), and what `read` does.
   */
  async confirm(position: LogPosition): Promise<void> {
    try {
      await this.read(position, 1);
    } catch (error) {
      // No log follows where a gap begins, but what ends there tells as much.
      const before = this.#head.state.segments.find(({ end }) => end.lsn === position.lsn);
      if (!isObError(error, 'OBS_ARCHIVE_GAP') || before === undefined) throw error;
      if (!samePosition(before.end, position)) throw this.#diverged(position.lsn);
    }
  }

  /** Whether the last head that was read ends there. Throws what `head` does about the format. */
  async endsAt(position: LogPosition): Promise<boolean> {
    await this.#open();
    const { end } = this.#head.state;
    return end !== null && samePosition(end, position);
  }

  /** How far the log goes at least up to that SCN (null: to its end), by the last head that was read. */
  lsnBefore(until: Scn | null): Lsn {
    return (
      this.#head.state.segments.findLast(({ end }) => until === null || end.scn <= until)?.end.lsn ?? lsn(0)
    );
  }

  /** Resolves true when a manifest newer than the last one seen is there, false after `ms`. */
  async waitForMore(ms: number): Promise<boolean> {
    const giveUpAt = this.#clock.now() + ms;
    const seen = this.#head.state.number;
    const bell = new Bell(this.#clock);
    const { layout } = await this.#open();
    const unwatch = this.#store.watch?.(layout.head, () => {
      bell.ring();
    });
    try {
      for (;;) {
        await this.#refresh();
        if (this.#head.state.number > seen) return true;
        const left = giveUpAt - this.#clock.now();
        if (left <= 0) return false;
        await bell.wait(Math.min(left, archivePollMs));
      }
    } finally {
      unwatch?.();
    }
  }

  async #readKnown(at: Lsn, bytesMax: number, readUnder: RoleEpoch): Promise<LogChunk | undefined> {
    const { shelf } = await this.#open();
    const { state } = this.#head;
    const cut = readUnder === 0 ? null : cutSince(state, readUnder);
    if (cut !== null && at > cut.lsn) throw this.#diverged(cut.lsn);
    const place = locate(state, at);
    switch (place.kind) {
      case 'end':
      case 'ahead':
        return undefined;
      case 'gap':
        throw new ObError('OBS_ARCHIVE_GAP', { dest: this.#store.name, from: at, next: place.next });
      case 'segment': {
        // A read of one byte only checks a position, so nothing is fetched ahead for it.
        const indexed = await this.#fetch(shelf, place.segment, bytesMax > 1 ? place.next : null);
        if (indexed === undefined) return undefined;
        const chunk = indexed.cut(at, bytesMax);
        if (chunk === undefined) throw this.#diverged(at);
        return chunk;
      }
      default:
        return unreachable(place);
    }
  }

  /** The segment's groups, or undefined if it was merged after the chain was read. Prefetches the next. */
  async #fetch(
    shelf: SegmentShelf,
    segment: SegmentRecord,
    next: SegmentRecord | null,
  ): Promise<IndexedChunk | undefined> {
    const key = chunkKey(segment);
    if (this.#current?.key !== key) {
      try {
        const indexed = this.#ahead?.key === key ? await this.#ahead.indexed : await shelf.fetch(segment);
        this.#current = { key, indexed };
      } catch (error) {
        this.#ahead = null;
        const before = this.#head.state.number;
        if (!isObError(error, 'OBS_ARCHIVE_OBJECT_MISSING')) throw error;
        await this.#refresh();
        if (this.#head.state.number === before) throw error;
        return undefined;
      }
    }
    if (next !== null && this.#ahead?.key !== chunkKey(next)) {
      const indexed = shelf.fetch(next);
      // The error is reported when a read reaches that segment.
      indexed.catch(() => {});
      this.#ahead = { key: chunkKey(next), indexed };
    }
    return this.#current?.indexed;
  }

  async #open(): Promise<OpenArchive> {
    if (this.#archive !== null) return this.#archive;
    const tenant = await findTenant(this.#store, this.#wanted);
    const layout = new TenantLayout(tenant.incarnation);
    this.#archive = {
      tenant,
      layout,
      chain: new ManifestChain(this.#store, layout, tenant),
      shelf: new SegmentShelf(this.#store, layout, tenant),
    };
    return this.#archive;
  }

  async #refresh(): Promise<OpenArchive> {
    const archive = await this.#open();
    if (this.#isPinned) return archive;
    const known = this.#head;
    const isRecheck = this.#clock.now() >= this.#recheckAt;
    const head = await (isRecheck ? archive.chain.reload(known) : archive.chain.load(known));
    this.#onHead?.(head);
    if (isRecheck) this.#recheckAt = this.#clock.now() + readerRecheckMs;
    // The archiver continues a rolled-back archive from its older head. An empty one may be a missing mount.
    const isPutBack = isRecheck && this.#head === known && head.state.number > 0;
    if (isPutBack || head.state.number >= this.#head.state.number) this.#head = head;
    return archive;
  }

  #positionAtEnd(at: Lsn): LogPosition | null {
    const { end } = this.#head.state;
    return end !== null && end.lsn === at ? end : null;
  }

  #epoch(): RoleEpoch {
    return this.#head.state.epochs.at(-1)?.epoch ?? roleEpoch(0);
  }

  #diverged(at: Lsn): ObError {
    return new ObError('OBS_ARCHIVE_DIVERGED', { dest: this.#store.name, lsn: at });
  }
}

/** The usable end is part of it: a claim may cut a segment that was read before. */
const chunkKey = (segment: SegmentRecord): string => `${segment.key}@${segment.end.lsn}`;

class Bell {
  readonly #clock: Clock;
  #wakeUp: (() => void) | null = null;
  #rang = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  ring(): void {
    this.#rang = true;
    this.#wakeUp?.();
  }

  wait(ms: number): Promise<void> {
    if (this.#rang) {
      this.#rang = false;
      return Promise.resolve();
    }
    return new Promise(resolve => {
      const timer = this.#clock.after(ms, () => this.#wakeUp?.());
      this.#wakeUp = () => {
        this.#wakeUp = null;
        this.#rang = false;
        timer.cancel();
        resolve();
      };
    });
  }
}
