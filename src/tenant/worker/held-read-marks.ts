/**
 * Avoids most of SQLite's locking on a busy leader: four of the six `fcntl` calls of a commit, and both calls of a read.
 *
 * A transaction in WAL mode begins by moving one of the four read marks to the end of the WAL and locking it. If all four are
 * locked, it shares the newest one unchanged. That is equally safe: a mark only limits how far a checkpoint may copy, and the
 * transaction still sees the last commit (sqlite.org/walformat.html, "WAL Locks"; `walTryBeginRead` in wal.c). SQLite also
 * makes no system call for a lock that another connection of the process holds. So four idle connections each keep a
 * transaction open on a separate mark.
 *
 * They block checkpoints like any reader, and so does a reader that shares their mark, for as long as it reads. The marks must
 * be released before the WAL is copied or rewound. Only performance may depend on their being held.
 */
import { busyTenantsMax, busyWindowCommits } from '../limits.ts';
import type { SqlConnection } from './sql-connection.ts';
import { isSqliteError } from '../sqlite-errors.ts';

/** SQLite's WAL_NREADER, without the mark of those who read the database file alone. */
const readMarks = 4;

/** Tells which tenants of a thread are worth four more connections: those with a large share of its last commits. */
class CommitShares {
  /** in this window, of who has committed in it or was busy in the last */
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
  /** so many of them, from the first, are in a transaction */
  #held = 0;
  #isBusy = false;

  constructor(openReader: () => SqlConnection) {
    this.#openReader = openReader;
  }

  /** After each commit of a leader. One mark is taken at a time: readers of the same commit would share theirs. */
  onCommit(): void {
    threadShares.count(this);
    if (!this.#isBusy || this.#held === readMarks) return;
    try {
      (this.#holders[this.#held] ??= this.#openReader()).beginRead();
      this.#held++;
    } catch (error) {
      if (!isSqliteError(error)) throw error;
      // Out of descriptors or memory: the commit is good all the same. The next window tries again.
      this.close();
    }
  }

  /** Marks are taken with the next commits. */
  becomeBusy(): void {
    this.#isBusy = true;
  }

  /** Gives the marks up; a busy tenant takes them again with its next commits. */
  release(): void {
    while (this.#held > 0) this.#holders[--this.#held]?.commit();
  }

  /** One that stays needs a mark of its own, or no checkpoint would get to the commit it sees. None is held for this window. */
  beforeLongReader(): void {
    this.#isBusy = false;
    this.release();
  }

  /** Until the tenant is found busy again. SQLite keeps a descriptor of each connection for the next that is opened. */
  close(): void {
    threadShares.forget(this);
    this.#isBusy = false;
    this.#held = 0;
    for (const holder of this.#holders.splice(0)) holder.close();
  }
}
