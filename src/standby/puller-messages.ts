/** The inputs and effects of the pull core. */
import type { ErrorCode } from '../base/catalogue.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import type { Lsn, MonoMs, RoleEpoch, Scn, WallMicros } from '../base/scalars.ts';
import type { ClosedEnd } from './closed-scn.ts';
import type { PullProblem } from './pull-problem.ts';
import type { SourceEnd, SyncStatus } from './sync-status.ts';

/** Identifies one connection attempt; what comes from an older one is ignored. */
export type LinkId = number;

export interface PullSourcesShape {
  /** The number of addresses of the network source, or 0 if there is none. */
  readonly addresses: number;
  readonly archive: boolean;
}

/**
 * `staleMicros` is how long the primary may have continued beyond the reported end; the primary itself
 * reports 0. The SCN of a reported end is its closed SCN.
 */
export type PullerInput =
  | { readonly kind: 'start'; readonly end: LogPosition }
  | { readonly kind: 'stop' }
  | { readonly kind: 'sources'; readonly sources: PullSourcesShape }
  /**
   * Adds an archive that no operator has configured. It stands in for the network, but hides no dead source.
   */
  | { readonly kind: 'fallback' }
  /** Another site has sent a request for the tenant, as a source does when it has become ready. */
  | { readonly kind: 'called' }
  /** Sent for RECOVER … UNTIL. */
  | { readonly kind: 'until'; readonly scn: Scn }
  /** Sent for RECOVER … CANCEL. */
  | { readonly kind: 'cancel' }
  | {
      readonly kind: 'connected';
      readonly link: LinkId;
      readonly epoch: RoleEpoch;
      /** Null while the source's log is not open. */
      readonly log: { readonly beginLsn: Lsn; readonly end: LogPosition } | null;
      readonly staleMicros: number;
      readonly wall: WallMicros;
    }
  | {
      readonly kind: 'subscribed';
      readonly link: LinkId;
      readonly end: LogPosition;
      readonly staleMicros: number;
      readonly wall: WallMicros;
    }
  | { readonly kind: 'link-lost'; readonly link: LinkId; readonly problem: PullProblem }
  | {
      readonly kind: 'chunk';
      readonly link: LinkId;
      readonly chunk: LogChunk;
      readonly sourceEnd: LogPosition;
      readonly staleMicros: number;
      readonly wall: WallMicros;
    }
  | {
      readonly kind: 'heartbeat';
      readonly link: LinkId;
      readonly sourceEnd: LogPosition;
      readonly epoch: RoleEpoch;
      readonly staleMicros: number;
      readonly wall: WallMicros;
    }
  | {
      readonly kind: 'archive-chunk';
      readonly read: number;
      readonly chunk: LogChunk;
      readonly archivedEnd: LogPosition;
      readonly epoch: RoleEpoch;
      readonly wall: WallMicros;
    }
  /** The shared link reconfirmed a quiet subscription's last heartbeat. `wall` is the time of its ping. */
  | {
      readonly kind: 'still-quiet';
      readonly link: LinkId;
      readonly sourceEnd: ClosedEnd;
      readonly staleMicros: number;
      readonly wall: WallMicros;
    }
  /** `isWatched`: `archive-changed` will follow, so the archive need not be polled. */
  | {
      readonly kind: 'archive-end';
      readonly read: number;
      readonly wall: WallMicros;
      readonly isWatched?: boolean;
    }
  | { readonly kind: 'archive-changed' }
  /** The archive states where the primary's log ended, and as of when. */
  | {
      readonly kind: 'archive-closed';
      readonly end: ClosedEnd;
      readonly epoch: RoleEpoch;
      readonly wall: WallMicros;
    }
  | { readonly kind: 'archive-failed'; readonly read: number; readonly problem: PullProblem }
  | { readonly kind: 'written'; readonly end: LogPosition }
  /** `end` is the log's end after the failure. */
  | { readonly kind: 'write-failed'; readonly end: LogPosition; readonly problem: PullProblem }
  | { readonly kind: 'wake' };

export type PullerEffect =
  | { readonly kind: 'connect'; readonly link: LinkId; readonly address: number; readonly epoch: RoleEpoch }
  | { readonly kind: 'subscribe'; readonly link: LinkId; readonly from: LogPosition }
  | { readonly kind: 'disconnect'; readonly link: LinkId }
  | { readonly kind: 'ack'; readonly link: LinkId; readonly creditBytes: number }
  | {
      readonly kind: 'read-archive';
      readonly read: number;
      readonly from: LogPosition;
      readonly bytesMax: number;
    }
  | { readonly kind: 'write'; readonly chunk: LogChunk }
  | { readonly kind: 'source-end'; readonly end: SourceEnd }
  /** A source reported a role epoch that was not known here. */
  | { readonly kind: 'epoch'; readonly epoch: RoleEpoch }
  /** Replaces the previous wake-up time. Null cancels it. */
  | { readonly kind: 'wake-at'; readonly at: MonoMs | null };

export interface PullerOptions {
  readonly sources: PullSourcesShape;
  readonly recoveryUntil: Scn;
  readonly knownEpoch: RoleEpoch;
  readonly sourceEnd: SourceEnd | null;
  /** 0 means no limit. */
  readonly bandwidthBytesPerSecond: number;
  /** Any integer. It seeds the jitter of retry delays. */
  readonly jitterSeed: number;
}

export interface PullerView {
  readonly status: SyncStatus;
  /** A readable explanation of the status. */
  readonly comment: string;
  /** The error that blocks log transport, if any. */
  readonly problem?: ErrorCode;
  readonly transport: 'network' | 'archive' | null;
  /** The archive responds and is being followed, even if it shows no news and so is not the `transport`. */
  readonly readsArchive: boolean;
  /** The status that the network source alone would give, while the archive is read instead. */
  readonly linkStatus?: SyncStatus;
  readonly received: LogPosition;
  readonly flushed: LogPosition;
  readonly recoveryUntil: Scn;
  readonly sourceEnd: SourceEnd | null;
  readonly knownEpoch: RoleEpoch;
  /** The local log has reached the source's last reported end. */
  readonly synchronised: boolean;
}
