/** A site's connection to its observer, which is a process or the shared archive. */
import type { Answer, Enrolment, Renewal } from '../../role/observer/protocol.ts';

export interface ProcessRoute {
  /** The address as host:port. */
  readonly address: string;
  readonly secret: string;
}

export interface ArchiveRoute {
  /** This site's location of the shared archive, with its keys. */
  readonly archive: string;
}

export type ObserverRoute = ProcessRoute | ArchiveRoute;

/**
 * Calls end within `timeoutMs`. Throws OBS_FAILOVER_OBSERVER_UNREACHABLE, OBS_FAILOVER_OBSERVER_REFUSED,
 * OBS_FAILOVER_ARCHIVE_UNUSABLE.
 */
export interface ObserverLink {
  /** Resolves once the enrolment is durable there. A repeat changes nothing. */
  register(enrolment: Enrolment, timeoutMs: number): Promise<void>;
  /** `isApart`: the sites have not renewed their leases with each other lately. */
  renew(renewal: Renewal, timeoutMs: number, isApart: boolean): Promise<Answer>;
  /** Whether the renewal may be left out unless the sites are apart, because requests cost money. */
  mayRest?(renewal: Renewal): boolean;
  /** The entries of the archive's log that this site knows. Each site tells the other, to spare reads. */
  readonly entries?: number;
  peerKnows?(entries: number): void;
  close(): void;
}

export interface ProcessLink extends ObserverLink {
  /** Checks that an observer with this secret responds. */
  probe(timeoutMs: number): Promise<void>;
}
