/**
 * Tracks whether the store still holds what the manifest chain lists: when to inspect it, what to rebuild
 * from the log, and whether a restore can reach the archived end. Pure. Nothing here is durable: every
 * archiver begins with a full inspection.
 */
import { type Lsn, lsn, type MonoMs, monoMs, type Scn, scn, type WallMicros } from '../../base/scalars.ts';
import type { ArchiveState, SegmentRecord } from '../../codec/manifest.ts';
import {
  archiverRetryMsMax,
  fullInspectionMs,
  inspectionBatches,
  inspectionMsMax,
  inspectionMsMin,
} from '../limits.ts';

/** `tail`: the manifests since the last full state, and the segments added since the last inspection. */
export type InspectionScope = 'tail' | 'full';

/** Where the log that a restore to the archived end needs begins, or why no restore can start. */
export type RestoreBase =
  | {
      readonly from: Lsn;
      readonly backupTime?: WallMicros;
      readonly objects?: BackupObjects;
      /** The earliest SCN from which every later one can be restored. Null if that is unknown. */
      readonly earliestScn?: Scn | null;
      /** The earliest start of a retention window at which a purge retires something. Absent if none does. */
      readonly purgeScn?: Scn | undefined;
    }
  | { readonly why: string };

/** What an audit expects to find of the base backups. */
export interface BackupObjects {
  /** The number of complete backups. */
  readonly records: number;
  /** The pieces of the backup that a restore would use. */
  readonly keys: readonly string[];
}

export interface BackupFacts {
  readonly backupTime: WallMicros | null | undefined;
  readonly restorableFromScn: Scn | null;
  readonly purgeableFromScn: Scn | null | undefined;
  readonly backupObjects: BackupObjects;
}

export interface Inspection {
  /** Whether the local log passes through the archived end. Unknown once that part is recycled. */
  readonly history: 'same' | 'diverged' | 'unknown';
  /** A manifest is missing between the last full state and the head. */
  readonly hasManifestHole: boolean;
  readonly missing: readonly SegmentRecord[];
  /** Null after a tail inspection. */
  readonly base: RestoreBase | null;
}

/** Adjacent segments that are to be replaced by one that is read from the log. */
export interface Damage {
  readonly segments: readonly SegmentRecord[];
  readonly message: string;
  readonly cause: 'missing' | 'unreadable';
}

export class Integrity {
  /** The least interval between routine inspections, unless the archive needs a repair. */
  pauseMs = 0;
  #wanted: InspectionScope | null = 'full';
  #inspectedAt = monoMs(0);
  #fullAt = monoMs(0);
  #inspectedTo: Lsn = lsn(0);
  #batches = 0;
  #isKnown = false;
  #isDiverged = false;
  #hasManifestHole = false;
  #base: RestoreBase = { from: lsn(0) };
  /** The start of the first segment when `#base` was found, or when a segment first existed. */
  #firstLsn: Lsn | undefined;
  #toRebuild: readonly Damage[] = [];
  /** The keys that were rewritten since the last inspection. */
  readonly #rebuilt = new Set<string>();
  /** The damaged parts that the log no longer has. */
  #lost: Damage[] = [];

  get isKnown(): boolean {
    return this.#isKnown;
  }

  get isDiverged(): boolean {
    return this.#isDiverged;
  }

  get hasManifestHole(): boolean {
    return this.#hasManifestHole;
  }

  /** When the newest usable base backup completed. Null if none exists, undefined before any inspection. */
  get backupTime(): WallMicros | null | undefined {
    if (!this.#isKnown) return undefined;
    return ('from' in this.#base ? this.#base.backupTime : null) ?? null;
  }

  /** The start of the range restorable up to the archived end, or null if it is unknown. */
  restorableFrom(state: ArchiveState | null): Scn | null {
    if (!this.#isKnown || !('from' in this.#base) || this.#wasPurged(state)) return null;
    if (this.#base.earliestScn !== undefined) return this.#base.earliestScn;
    // The archive was empty when it was inspected. An adoption, which cannot be restored in part, had ended
    // when the archive was first claimed.
    const startScn = state?.segments[0]?.start.lsn === 0 ? state.rounds[0]?.startScn : undefined;
    return startScn === undefined ? null : scn(Math.max(startScn, state?.epochs[0]?.wall ?? 0));
  }

  /**
   * Retention has work once its window starts at this SCN or later: 0 while retired objects await their
   * deletion, null if it has none before the next backup, and undefined if that is unknown.
   */
  #purgeableFrom(state: ArchiveState | null): Scn | null | undefined {
    if (state === null || !this.#isKnown || !('from' in this.#base)) return undefined;
    return state.retired.length > 0 ? scn(0) : (this.#base.purgeScn ?? null);
  }

  /** What the archiver's view says about the base backups. */
  backupFacts(state: ArchiveState | null): BackupFacts {
    return {
      backupTime: this.backupTime,
      restorableFromScn: this.restorableFrom(state),
      purgeableFromScn: this.#purgeableFrom(state),
      backupObjects: this.backupObjects,
    };
  }

  get backupObjects(): BackupObjects {
    return ('from' in this.#base ? this.#base.objects : undefined) ?? { records: 0, keys: [] };
  }

  get nextRebuild(): Damage | undefined {
    return this.#toRebuild.at(-1);
  }

  /** The damage that stops a restore to the archived end; empty if there is none. */
  get damage(): string {
    if (this.#hasManifestHole) return 'a recent manifest is missing';
    const from = 'from' in this.#base ? this.#base.from : 0;
    const isNeeded = ({ segments }: Damage): boolean => segments.some(({ end }) => end.lsn > from);
    return (this.#toRebuild.findLast(isNeeded) ?? this.#lost.find(isNeeded))?.message ?? '';
  }

  /** Why a restore cannot reach the archived end; empty if it can. */
  get unrestorable(): string {
    return this.damage || ('why' in this.#base ? this.#base.why : '');
  }

  get isWanted(): boolean {
    return this.#wanted !== null;
  }

  want(scope: InspectionScope): void {
    if (this.#wanted !== 'full') this.#wanted = scope;
  }

  batchArchived(): void {
    this.#batches += 1;
  }

  /** Null if none is due: while a sound archive is quiet, the watermark writer audits it. */
  dueAt(isQuiet: boolean): MonoMs | null {
    if (isQuiet && this.unrestorable === '') return null;
    if (this.#isDiverged) return monoMs(this.#inspectedAt + archiverRetryMsMax);
    const usualMs = this.#batches >= inspectionBatches ? inspectionMsMin : inspectionMsMax;
    return monoMs(this.#inspectedAt + Math.max(usualMs, this.unrestorable === '' ? this.pauseMs : 0));
  }

  /** The inspection to start now, if one is due. It covers the segments that end at `from` or later. */
  begin(now: MonoMs, isQuiet: boolean): { readonly scope: InspectionScope; readonly from: Lsn } | null {
    if (this.#wanted === null && now < (this.dueAt(isQuiet) ?? Number.POSITIVE_INFINITY)) return null;
    // A backup taken at another site, or an object that was put back, may have ended the problem.
    const fullMs = this.unrestorable === '' ? fullInspectionMs : inspectionMsMax;
    const scope = now >= this.#fullAt + fullMs ? 'full' : (this.#wanted ?? 'tail');
    this.#wanted = null;
    return { scope, from: scope === 'full' ? lsn(0) : this.#inspectedTo };
  }

  inspected(found: Inspection, state: ArchiveState, now: MonoMs): void {
    this.#inspectedAt = now;
    this.#inspectedTo = state.end?.lsn ?? lsn(0);
    this.#batches = 0;
    this.#isKnown = true;
    if (found.history !== 'unknown') this.#isDiverged = found.history === 'diverged';
    this.#hasManifestHole = found.hasManifestHole;
    if (found.base !== null) {
      this.#base = found.base;
      this.#firstLsn = state.segments[0]?.start.lsn;
      this.#fullAt = now;
      const missing = new Set(found.missing.map(({ key }) => key));
      const isMissing = ({ segments }: Damage): boolean => segments.some(({ key }) => missing.has(key));
      this.#lost = this.#lost.filter(damage => damage.cause === 'unreadable' || isMissing(damage));
    }
    const known = new Set([...this.#lost, ...this.#toRebuild].flatMap(keysOf));
    const added = found.missing.filter(({ key }) => !known.has(key)).map(missingSegment);
    // A store that loses an object as soon as it is written must not keep the archiver rebuilding it.
    const isLostAgain = (damage: Damage): boolean => keysOf(damage).some(key => this.#rebuilt.has(key));
    this.#lost = [...this.#lost, ...added.filter(isLostAgain)];
    this.#toRebuild = [...this.#toRebuild, ...added.filter(damage => !isLostAgain(damage))];
    this.#rebuilt.clear();
    if (found.base === null && !this.#isDiverged && (added.length > 0 || found.hasManifestHole))
      this.want('full');
  }

  /** A merge could not read one of these segments. */
  unreadable(segments: readonly SegmentRecord[], message: string): void {
    this.#toRebuild = [...this.#toRebuild, { segments, message, cause: 'unreadable' }];
  }

  rebuilt(damage: Damage): void {
    for (const key of keysOf(damage)) this.#rebuilt.add(key);
    this.#endRebuild(damage);
  }

  notRebuilt(damage: Damage): void {
    this.#lost.push(damage);
    this.#endRebuild(damage);
  }

  /** Damage ends when the chain no longer needs the object: it was replaced or purged. */
  follow(state: ArchiveState, fullAt: number): void {
    this.#firstLsn ??= state.segments[0]?.start.lsn;
    if (this.#wasPurged(state)) this.want('full');
    if (fullAt === state.number) this.#hasManifestHole = false;
    if (this.#lost.length === 0 && this.#toRebuild.length === 0) return;
    const listed = new Set(state.segments.map(({ key }) => key));
    const isListed = (damage: Damage): boolean => keysOf(damage).every(key => listed.has(key));
    this.#lost = this.#lost.filter(damage => keysOf(damage).some(key => listed.has(key)));
    for (const damage of this.#toRebuild) if (!isListed(damage)) this.#endRebuild(damage);
  }

  /** The operator may have repaired objects. */
  forgetDamage(): void {
    this.#lost = [];
    this.want('full');
  }

  #wasPurged(state: ArchiveState | null): boolean {
    return this.#firstLsn !== undefined && this.#firstLsn !== state?.segments[0]?.start.lsn;
  }

  #endRebuild(damage: Damage): void {
    this.#toRebuild = this.#toRebuild.filter(other => other !== damage);
    if (this.#toRebuild.length === 0) this.want('full');
  }
}

const keysOf = ({ segments }: Damage): string[] => segments.map(({ key }) => key);

export const missingSegment = (segment: SegmentRecord): Damage => ({
  segments: [segment],
  message: `log ${segment.start.lsn} to ${segment.end.lsn} is missing from the archive (${segment.key})`,
  cause: 'missing',
});
