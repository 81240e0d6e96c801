/**
 * Avoids most of SQLite's locking on a busy leader: four of the six `fcntl` calls of a commit, and both calls
 * of a read.
 *
 * A transaction in WAL mode begins by moving one of the four read marks to the end of the WAL and locking it.
 * If all four are locked, it shares the newest one unchanged. That is equally safe: a mark only limits how
 * far a checkpoint may copy, and the transaction still sees the last commit (sqlite.org/walformat.html, "WAL
 * Locks"; `walTryBeginRead` in wal.c). SQLite also makes no system call for a lock that another connection of
 * the process holds. So four idle connections each keep a transaction open on a separate mark.
 *
 * They block checkpoints like any reader, and so does a reader that shares their mark, for as long as it
 * reads. The marks must be released before the WAL is copied or rewound. Only performance may depend on their
 * being held.
 */
import { busyTenantsMax, busyWindowCommits } from '../limits.ts';
import type { SqlConnection } from './sql-connection.ts';
import { isSqliteError } from '../sqlite-errors.ts';

/** SQLite's WAL_NREADER, less the mark for readers that use only the database file. */
const readMarks = 4;

/** Finds a thread's tenants that justify four more connections by their large share of recent commits. */
class CommitShares {
  /** Commit counts in this window, for the tenants that committed in it or were busy in the previous one. */
  readonly #commits = new Map<HeldReadMarks, number>();
  #total = 0;

  count(tenant: HeldReadMarks): void {
    this.#commits.set(tenant, (this.#commits.get(tenant) ?? 0) + 1);
    if (++this.#total < busyWindowCommits) return;
    this.#total = 0;
    for (const [one, commits] of this.#commits) {
      if (commits * busyTenantsMax < busyWindowCommits) one.close();
      else {
        one.becomeBusy();
        this.#commits.set(one, 0);
      }
    }
  }

  forget(tenant: HeldReadMarks): void {
    this.#commits.delete(tenant);
  }
}

const threadShares = new CommitShares();

export class HeldReadMarks {
  readonly #openReader: () => SqlConnection;
  readonly #holders: SqlConnection[] = [];
  /** The first `#held` holders are in a transaction. */
  #held = 0;
  #isBusy = false;

  constructor(openReader: () => SqlConnection) {
    this.#openReader = openReader;
  }

  /** Call after each commit of a leader. Takes one mark, because readers of one commit would share theirs. */
  onCommit(): void {
    threadShares.count(this);
    if (!this.#isBusy || this.#held === readMarks) return;
    try {
      (this.#holders[this.#held] ??= this.#openReader()).beginRead();
      this.#held++;
    } catch (error) {
      if (!isSqliteError(error)) throw error;
      // The process is out of descriptors or memory. The commit is unaffected, and the next window retries.
      this.close();
    }
  }

  /** Marks are taken with the next commits. */
  becomeBusy(): void {
    this.#isBusy = true;
  }

  /** Releases the marks. A busy tenant takes them again with its next commits. */
  release(): void {
    while (this.#held > 0) this.#holders[--this.#held]?.commit();
  }

  /** Holds no mark in this window: a long reader needs its own, or no checkpoint could reach its snapshot. */
  beforeLongReader(): void {
    this.#isBusy = false;
    this.release();
  }

  /** Closes the holders until the tenant is busy again. SQLite keeps their descriptors for reuse. */
  close(): void {
    threadShares.forget(this);
    this.#isBusy = false;
    this.#held = 0;
    for (const holder of this.#holders.splice(0)) holder.close();
  }
}
