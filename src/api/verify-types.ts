/** The result of `verify`. */
import type { Lsn } from '../base/scalars.ts';
import type { ColumnstoreComparison } from './columnstore-types.ts';

/** One replica, or a whole site if that site took no part: then `role` and `node` are null. */
export interface CopyIdentity {
  /** Null for a restore source that was not reached. */
  readonly site: string | null;
  readonly siteName: string;
  /** The tenant's name at that site. */
  readonly tenant: string;
  readonly role: 'PRIMARY' | 'STANDBY' | null;
  readonly node: string | null;
  /** The cluster address of the server; the peer address of a standalone server or of a whole site. */
  readonly server: string | null;
  readonly isLeader: boolean;
}

export type NotComparedReason =
  | 'unreachable'
  /** Lag, a recovery target or an apply delay keeps its log or database too far behind the others. */
  | 'behind'
  /** The source of a standby that has no network connection to it. */
  | 'archive-only'
  | 'not-privileged'
  | 'other-epoch'
  | 'no-other-copy'
  | 'failed';

export type CopyResult = CopyIdentity &
  (
    | { readonly state: 'equal' }
    | {
        readonly state: 'different';
        /**
         * `minority`: more copies have another version of each page. `tie`: no version of some page is the
         * most common. `checksum`: a page failed the replica's own checksum, and the pages after it were not
         * compared.
         */
        readonly cause: 'minority' | 'tie' | 'checksum';
        readonly differentPages: number;
        /** The first pages that differ. */
        readonly pages: readonly number[];
      }
    | { readonly state: 'not-compared'; readonly reason: NotComparedReason; readonly detail: string }
  );

export interface Verification {
  readonly tenant: string;
  /** The site that ran the comparison. */
  readonly site: string;
  /** The LSN at which the result holds; null if no copy could be read. */
  readonly lsn: Lsn | null;
  readonly pages: number;
  readonly pageBytes: number;
  readonly copies: readonly CopyResult[];
  /** The columnstores at that site; absent if there are none. */
  readonly columnstores?: readonly ColumnstoreComparison[];
}
