/**
 * Runs a leader's staged commits (`pages/staged-commit.ts`) in its worker, one step at a time, and gives back
 * the space of one that was interrupted. While one is active, nothing else may write.
 */
import { must } from '../../base/assert.ts';
import type { ObError } from '../../base/errors.ts';
import { autoVacuumSql } from '../auto-vacuum.ts';
import { engineLimitsDefault } from '../engine-limits.ts';
import { headerOffset, suspendedVacuum } from '../pages/btree-format.ts';
import type { Checkpointer } from '../pages/checkpointer.ts';
import type { DatabaseFiles } from '../pages/database-files.ts';
import type { PageChecksums } from '../pages/page-checksums.ts';
import { rootPages, type TargetState } from '../pages/page-source.ts';
import { threadScratch } from '../pages/scratch.ts';
import { SetAsideFrames } from '../pages/set-aside-frames.ts';
import { type StagedPlan, type Steps, stageCommit } from '../pages/staged-commit.ts';
import type { CapturedCommit, TakeLarge } from '../pages/wal-capture.ts';
import type { WalMark } from '../pages/wal-format.ts';
import type { SpaceNeeds } from '../space/decisions.ts';
import type { SqlConnection } from './sql-connection.ts';
import { refuseWithoutRoom } from './transaction-limit.ts';

/** What a staged commit needs of the database. `Commit` is a commit with its number. */
interface StagingHost<Commit> {
  served(): {
    readonly files: DatabaseFiles;
    readonly writer: SqlConnection;
    readonly checkpointer: Checkpointer;
    readonly checksums: PageChecksums;
  };
  /** Throws if the database is damaged, or if another program has written to it. */
  refuseIfChanged(): void;
  /** Removes the commits after `mark`, which have not been captured. */
  rewindUnseen(mark: WalMark): void;
  inject(parts: CapturedCommit['parts']): Commit;
}

interface Staged {
  readonly target: TargetState;
  readonly steps: Steps;
  readonly transactions: number;
  readonly isVacuum: boolean;
  plan?: StagedPlan;
  loggedBytes: number;
  /** Set once `target` is closed. */
  discardedBy?: ObError;
}

export class StagedWriter<Commit> {
  stagedFromBytes = engineLimitsDefault.stagedFromBytes;
  /** A staged commit that was interrupted, here or at another replica, may have extended the file. */
  mayHaveSparePages = true;
  readonly #host: StagingHost<Commit>;
  #staged: Staged | undefined;

  constructor(host: StagingHost<Commit>) {
    this.#host = host;
  }

  get isActive(): boolean {
    return this.#staged !== undefined;
  }

  /** If the commit is large, takes it out of the WAL and stages it. Throws OBS_TENANT_NO_ROOM. */
  takeLarge(frames: Parameters<TakeLarge>[0], transactions: number, onRewound: () => void): boolean {
    const { checkpointer, checksums, files, writer } = this.#host.served();
    const bytes = (frames.end.frame - frames.start.frame) * files.pageBytes;
    if (bytes <= this.stagedFromBytes) return false;
    // Such a WAL cannot be rewound, so the commit is left to the log, which may refuse it.
    if (checkpointer.wasCopiedByAnother()) return false;
    onRewound();
    const { isVacuumed } = writer;
    let target: TargetState;
    try {
      refuseWithoutRoom(files.path, bytes);
      target = new SetAsideFrames(files, checksums, frames, rootPages(writer.connection));
    } finally {
      this.#host.rewindUnseen(frames.start);
    }
    this.begin(target, transactions, isVacuumed);
    return true;
  }

  begin(target: TargetState, transactions: number, isVacuum = false): void {
    const { checksums, files } = this.#host.served();
    const database = {
      current: checksums,
      pageBytes: files.pageBytes,
      stagedFromBytes: this.stagedFromBytes,
      onPlanned: (plan: StagedPlan): void => {
        staged.plan = plan;
      },
    };
    const steps = stageCommit(database, target, transactions);
    const staged: Staged = { target, steps, transactions, isVacuum, loggedBytes: 0 };
    this.#staged = staged;
  }

  /** Null until that is known. The steps until then write nothing. */
  get needs(): SpaceNeeds | null {
    if (this.#staged?.plan === undefined) return null;
    const { plan, loggedBytes, target } = this.#staged;
    const { files } = this.#host.served();
    const neededBytes =
      Math.max(0, plan.logBytes - loggedBytes) +
      Math.max(0, plan.walBytes - files.walFileFrames() * files.frameBytes) +
      Math.max(0, plan.fileBytes - files.databaseBytes());
    return { neededBytes, heldBytes: target.temporaryBytes ?? 0 };
  }

  /** Gives back the temporary file. The next step throws `cause`. */
  discard(cause: ObError): void {
    if (this.#staged === undefined || this.#staged.discardedBy !== undefined) return;
    this.#staged.target.close();
    this.#staged.discardedBy = cause;
  }

  /** Returns the step's entry, if any. Call `end` if it throws. */
  step(): { readonly captured: Commit; readonly commits: boolean } | undefined {
    const staged = must(this.#staged, 'a staged commit');
    if (staged.discardedBy !== undefined) throw staged.discardedBy;
    this.#host.refuseIfChanged();
    const { done, value } = staged.steps.next();
    for (const part of value?.parts ?? []) staged.loggedBytes += part.length;
    if (done !== true) return value && { captured: this.#host.inject(value.parts), commits: value.commits };
    if (staged.isVacuum) this.#host.served().writer.vacuumed();
    this.end();
    return undefined;
  }

  end(): void {
    // If the work of `dropSparePages` itself has failed, the writes behind it must not start it again.
    this.mayHaveSparePages = this.#staged?.transactions !== 0;
    if (this.#staged?.discardedBy === undefined) this.#staged?.target.close();
    this.#staged = undefined;
  }

  /** Gives back the pages of an interrupted staged commit. `capture` captures a commit of no transaction. */
  dropSparePages(capture: () => Commit | undefined): Commit | undefined {
    if (!this.mayHaveSparePages || this.isActive) return undefined;
    this.#host.refuseIfChanged();
    this.mayHaveSparePages = false;
    const { checksums, files, writer } = this.#host.served();
    const { encoder, previous } = threadScratch();
    checksums.read(1, previous.bytes);
    if (previous.bytes.readUInt32BE(headerOffset.incrementalVacuum) === suspendedVacuum) {
      try {
        writer.exec(autoVacuumSql);
      } catch (error) {
        writer.commitFailed();
        throw error;
      }
      return capture();
    }
    const pages = Number(writer.connection.pragma('page_count', { simple: true }));
    if (pages >= checksums.databasePages) return undefined;
    encoder.begin(files.pageBytes);
    return this.#host.inject(encoder.finish(0, pages));
  }
}
