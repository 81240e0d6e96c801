/**
 * An archive restore source as the puller sees it: reads log from a position, and reports where the archive
 * ends. While the primary is idle, its watermark shows how long that end stayed current, and when to read
 * again.
 */
import type { ArchiveHead } from '../archive/chain/archive-head.ts';
import { markerLookMsMax, markerLookMsMin } from '../archive/limits.ts';
import type { ArchiveReader } from '../archive/restore-reader.ts';
import { renewedTicket } from '../archive/watermark/core.ts';
import type { Ticket } from '../archive/watermark/format.ts';
import type { WatermarkWatch, WatermarkWatcher } from '../archive/watermark/watcher.ts';
import { backoffMs } from '../base/backoff.ts';
import type { LogPosition } from '../base/log-access.ts';
import { type MonoMs, type RoleEpoch, wallMicros } from '../base/scalars.ts';
import type { Clock } from '../platform/clock.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { type ClosedEnd, laterScn } from './closed-scn.ts';
import type { ArchivedLog, ArchiveSource } from './puller.ts';
import type { ArchiveSign } from './sync-status.ts';

export interface StandbyArchiveSourceOptions {
  readonly reader: ArchiveReader;
  /** The store that `reader` reads. It is closed with the source. */
  readonly store: Pick<ObjectStore, 'name' | 'close'>;
  /** Without a watcher the source must be polled. */
  readonly watcher?: WatermarkWatcher;
  readonly clock: Clock;
  /** The epoch to report with the log, where that may be below the head's. */
  readonly epochOf?: (head: ArchiveHead) => RoleEpoch;
}

type MarkedEnd = ClosedEnd & { readonly epoch: RoleEpoch };

/** Reading the chain's head costs a request, so during a long catch-up it is refreshed at most this often. */
const headAgeMsMax = 1_000;
/** An archive whose primary is this late with its sign of life is polled in turns with the others. */
const abandonedMs = 30_000;

export class StandbyArchiveSource implements ArchiveSource {
  readonly name: string;
  readonly #options: StandbyArchiveSourceOptions;
  #head: { readonly is: ArchiveHead; readonly at: MonoMs } | null = null;
  #closedEnd: MarkedEnd | null = null;
  /** The watermark ticket that the last read found open. */
  #ticket: Ticket | null = null;
  #sign: Omit<ArchiveSign, 'asOf'> | null = null;
  #answeredAt = wallMicros(0);
  #unwatch: (() => void) | null = null;
  #lookAt = 0;
  #looks = 0;
  #isAbandoned = false;
  #isSealed = false;

  constructor(options: StandbyArchiveSourceOptions) {
    this.#options = options;
    this.name = options.store.name;
  }

  async read(from: LogPosition, bytesMax: number): Promise<ArchivedLog | undefined> {
    const { reader, clock } = this.#options;
    this.#ticket = null;
    const chunk = await reader.read(from, bytesMax);
    if (chunk === undefined || chunk.bytes.length === 0) {
      if (clock.now() >= this.#lookAt) await this.#lookForMarker(from);
      this.#answeredAt = clock.wall();
      return undefined;
    }
    this.#closedEnd = null;
    this.#isSealed = false;
    this.#setAbandoned(false);
    this.#lookLater(0);
    if (this.#head === null || clock.now() - this.#head.at > headAgeMsMax) {
      this.#head = { is: await reader.head(), at: clock.now() };
    }
    const { end, checkpointScn } = this.#head.is;
    const epoch = this.#options.epochOf?.(this.#head.is) ?? this.#head.is.epoch;
    this.#noteSign({ scn: laterScn(checkpointScn, chunk.end.scn), renewMs: this.#sign?.renewMs ?? 0 });
    return { chunk, archivedEnd: end !== null && end.lsn > chunk.end.lsn ? end : chunk.end, epoch };
  }

  closedEnd(): MarkedEnd | null {
    return this.#closedEnd;
  }

  sign(): ArchiveSign | null {
    // An abandoned archive is read so seldom that a lack of responses says nothing about the store.
    const asOf = this.#isAbandoned ? this.#options.clock.wall() : this.#answeredAt;
    return this.#sign && { ...this.#sign, asOf, ...(this.#isSealed && { isSealed: true }) };
  }

  watch(from: LogPosition, onChange: () => void): (() => void) | null {
    const { watcher, reader } = this.#options;
    const [ticket, marked] = [this.#ticket, this.#closedEnd];
    if (watcher !== undefined && ticket === null && this.#isAbandoned) {
      this.#unwatch?.();
      this.#unwatch = watcher.awaitTurn(onChange);
      return this.#unwatch;
    }
    if (watcher === undefined || ticket === null || marked?.lsn !== from.lsn) return null;
    const watch: WatermarkWatch = {
      ticket,
      renewed: (scn, renewMs) => {
        this.#noteSign({ scn, renewMs });
        if (scn > (this.#closedEnd?.scn ?? scn)) this.#closedEnd = { ...marked, scn };
      },
      isCurrent: async () => {
        const { end, epoch } = await reader.head();
        return end?.lsn === marked.lsn && epoch === marked.epoch;
      },
      released: onChange,
    };
    this.#unwatch?.();
    this.#unwatch = () => watcher.remove(watch);
    this.#ticket = null;
    this.#head = null;
    this.#lookAt = 0;
    this.#looks = 0;
    reader.rest();
    watcher.add(watch);
    return this.#unwatch;
  }

  close(): Promise<void> {
    this.#unwatch?.();
    return this.#options.store.close();
  }

  async #lookForMarker(from: LogPosition): Promise<void> {
    const { reader, clock } = this.#options;
    this.#lookLater(this.#looks + 1);
    const { end, epoch, checkpointScn, quiet, life, sealed } = await reader.completeHead();
    this.#isSealed = sealed !== null;
    this.#noteSign(life);
    this.#setAbandoned((clock.wall() - life.scn) / 1_000 > life.renewMs + abandonedMs);
    if (end?.lsn !== from.lsn || quiet.length === 0) return;
    const known = this.#closedEnd;
    if (known?.lsn !== end.lsn || known.epoch !== epoch || known.scn < checkpointScn)
      this.#closedEnd = { lsn: end.lsn, scn: checkpointScn, epoch };
    this.#ticket = renewedTicket(quiet, clock.wall());
  }

  #noteSign({ scn, renewMs }: Omit<ArchiveSign, 'asOf'>): void {
    this.#answeredAt = this.#options.clock.wall();
    if (scn > 0 && scn >= (this.#sign?.scn ?? 0)) this.#sign = { scn, renewMs };
  }

  #setAbandoned(isAbandoned: boolean): void {
    if (this.#isAbandoned && !isAbandoned) this.#options.watcher?.giveTurns();
    this.#isAbandoned = isAbandoned;
  }

  #lookLater(looks: number): void {
    this.#looks = looks;
    this.#lookAt = this.#options.clock.now() + backoffMs(looks, markerLookMsMin, markerLookMsMax);
  }
}
