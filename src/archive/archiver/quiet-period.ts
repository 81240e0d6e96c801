/**
 * One idle period of an archiver: its ticket in the server's watermark, and its marker in the store
 * (`watermark/core.ts`).
 */
import type { LogPosition, LogReader } from '../../base/log-access.ts';
import { type RoleEpoch, type Scn, scn } from '../../base/scalars.ts';
import { isBeacon } from '../watermark/beacon.ts';
import type { QuietMarkers } from '../watermark/quiet-markers.ts';
import type { WatermarkMember, WatermarkWriter } from '../watermark/writer.ts';

export interface QuietPeriodOptions {
  readonly writer: WatermarkWriter;
  readonly markers: QuietMarkers;
  readonly log: LogReader;
  readonly epoch: RoleEpoch;
  /** The end of both the log and the archive, or `beaconEnd`. */
  readonly end: LogPosition;
  /** Whether the chain still has this end and epoch, as far as the archiver knows. */
  readonly isArchiveAtEnd: () => boolean;
  readonly audit: () => Promise<number>;
  readonly onExpelled: (isSuspect: boolean) => void;
}

export class QuietPeriod implements WatermarkMember {
  readonly #options: QuietPeriodOptions;
  #ticket: number | null = null;
  /** The marker's SCN, or 0 until the marker is stored. */
  #markedScn = scn(0);

  constructor(options: QuietPeriodOptions) {
    this.#options = options;
  }

  get end(): LogPosition {
    return this.#options.end;
  }

  get isBeacon(): boolean {
    return isBeacon(this);
  }

  get completeScn(): Scn {
    if (this.#ticket === null || this.#markedScn === 0) return this.#markedScn;
    return scn(Math.max(this.#markedScn, this.#options.writer.publishedScn(this.#ticket)));
  }

  /** False if the log cannot be vouched for now. Throws what the store throws. */
  async begin(): Promise<boolean> {
    const { writer, markers, epoch, end } = this.#options;
    const joined = writer.join(this);
    if (joined === null) return false;
    this.#ticket = joined.ticket.number;
    await markers.write({ epoch, end, ...joined });
    this.#markedScn = joined.scn;
    writer.marked();
    return true;
  }

  close(): void {
    if (this.#ticket === null) return;
    this.#markedScn = this.completeScn;
    if (this.#markedScn === 0) this.#options.writer.withdraw(this.#ticket);
    else this.#options.writer.leave(this.#ticket);
    this.#ticket = null;
  }

  closedScn(): Scn | null {
    const { log, end } = this.#options;
    return this.isBeacon || log.state().end.lsn === end.lsn ? log.closedScn() : null;
  }

  expelled(isSuspect: boolean): void {
    this.close();
    this.#options.onExpelled(isSuspect);
  }

  audit(): Promise<number> {
    return this.#options.audit();
  }

  async settle(lastScn: Scn): Promise<void> {
    const { markers, epoch, end, isArchiveAtEnd } = this.#options;
    if (isArchiveAtEnd()) await markers.write({ epoch, end, scn: lastScn, ticket: null });
  }
}
