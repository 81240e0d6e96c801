/**
 * The interfaces through which a server exposes its tenants to remote sites, implemented by the composition
 * root, and the identity of an authenticated remote site.
 */
import type { SnapshotSource as BackupSource } from '../../archive/backup/base-backup.ts';
import type { ObError } from '../../base/errors.ts';
import type { LogReader, LogTailReader } from '../../base/log-access.ts';
import type { Lsn, RoleEpoch, Scn, WallMicros } from '../../base/scalars.ts';
import type { PeerDescription } from '../../codec/peer-message.ts';
import type { ScramVerifier } from '../../codec/scram.ts';
import type { QuietSource } from '../quiet-rule.ts';
import type { PeerCredential } from './handshake.ts';

/** An authenticated remote site. */
export interface PeerIdentity {
  readonly cluster: string;
  readonly site: string;
  /** Its peer address as host:port, or null. */
  readonly address: string | null;
  /** Its own name for the tenant. */
  readonly localTenant: string;
  readonly tenant: string;
  readonly user: string;
  readonly knownEpoch: RoleEpoch;
  readonly remoteAddress: string;
}

/** A hot copy of the database file; the tenant engine's snapshot has this shape. */
export interface SnapshotSource extends BackupSource {
  readonly startPages?: number;
  close(): Promise<void>;
}

export type PeerTenantState = Pick<
  PeerDescription,
  | 'role'
  | 'switchoverStatus'
  | 'roleEpoch'
  | 'staleMicros'
  | 'closedScn'
  | 'pageBytes'
  | 'blockBytes'
  | 'sealed'
  | 'archive'
  | 'group'
>;

export interface PeerTenant {
  readonly name: string;
  /** The incarnation is the same at every site of this tenant, and never changes. */
  readonly incarnation: string;
  /** Null while the tenant is being created or recovered. */
  readonly log: (LogReader & LogTailReader) | null;
  state(): PeerTenantState;
  /**
   * Returns an error if the log and database may not be copied: a newer primary may lack part, or the
   * leader changed.
   */
  refusal(peer: PeerIdentity): ObError | null;
  /** Without this, subscriptions never go quiet. */
  readonly quiet?: QuietSource;
  openSnapshot(): Promise<SnapshotSource>;
  /** Handles a request from the remote role manager. `body` and the response are unvalidated JSON. */
  control(op: string, body: unknown, peer: PeerIdentity): Promise<unknown>;
  /** Reports that a subscriber has this log durably up to `position`. */
  acked?(peer: PeerIdentity, position: { readonly lsn: Lsn; readonly scn: Scn }): void;
  /** Reports that no entry followed that LSN up to that SCN. This does not show that the standby is alive. */
  closedAt?(peer: PeerIdentity, position: { readonly lsn: Lsn; readonly scn: Scn }): void;
  /** Reports that the remote site knows a higher role epoch, so another site has been promoted. */
  epochSeen(epoch: RoleEpoch, peer: PeerIdentity): void;
  /**
   * Records a login. The keys let this site log in there, because physical replication gives both the same
   * users. Rejects if the site may not follow, since no restart check would ask it whether it was promoted.
   */
  peerSeen(peer: PeerIdentity, credential: Extract<PeerCredential, { kind: 'keys' }>): Promise<void>;
}

export interface PeerDirectory {
  /**
   * Another site begins a login. A dormant tenant that it needs is opened and elects a leader. Throws
   * OBS_PEER_INCARNATION if the login is meant for another tenant of that name, and this one is cold.
   */
  readonly want?: (
    tenant: string,
    login: { readonly incarnation: string | null; readonly mayWait?: boolean | undefined },
  ) => void;
  /** Throws OBS_PEER_NOT_READY for a tenant that is here and not open. */
  find(tenant: string): PeerTenant | undefined;
  /**
   * Returns a user's verifier, or undefined if the user is missing, locked or may not replicate. `loopback`:
   * the client is on this machine, which a user with an empty password requires.
   */
  verifier(tenant: string, user: string, loopback: boolean): Promise<ScramVerifier | undefined>;
}

/** A standby that pulls or recently pulled from a local tenant, or that needs log which was recycled here. */
export interface FollowerView {
  readonly site: string;
  readonly localTenant: string;
  readonly address: string | null;
  readonly user: string;
  readonly connected: boolean;
  /** The position that is durable at the standby. */
  readonly ackedLsn: Lsn;
  readonly ackedScn: Scn;
  /** The position that is visible to the standby's readers. */
  readonly appliedLsn: Lsn;
  readonly appliedScn: Scn;
  /** The time of its last report, on this site's wall clock. */
  readonly ackedTime: WallMicros | null;
  /** Present from its first snapshot until it subscribes, or the copy is given up. */
  readonly isCopying?: true;
}
