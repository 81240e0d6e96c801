/**
 * Handles one tenant's requests in its worker: translates them into `TenantCore` calls, batches the writes of
 * a message, and replies. Every reply carries the newest commit that its session may have seen.
 *
 * Catalogued errors and SQLite errors are returned as replies. Any other error is a broken invariant and
 * terminates the thread, and with it the process.
 */
import { assert, must, unreachable } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { TurnTimer } from '../busy-time.ts';
import { beginStatement } from '../isolation/interrupt-check.ts';
import {
  batchBytesMax,
  batchStatementsMax,
  growthMarginBytes,
  optimisticBytesMax,
  optimisticWritesMax,
  writerCacheKibibytesMin,
} from '../limits.ts';
import { statementError } from '../sqlite-errors.ts';
import { type NumberedCommit, TenantCore } from './tenant-core.ts';
import {
  type CopiedState,
  errorMessage,
  type TransactionStart,
  type OperationName,
  type ReadRequest,
  type WorkerOperations,
  type WorkerReply,
  type WorkerRequest,
  type RepeatedWrite,
} from '../worker-messages.ts';
import type { BatchMember } from './write-batch.ts';

export class TenantRequestHandler {
  /** Set once the database is open. */
  timer: TurnTimer | undefined;
  readonly #tenant: number;
  readonly #reply: (reply: WorkerReply) => void;
  #core: TenantCore | undefined;
  #cacheKibibytes = writerCacheKibibytesMin;
  /** The writes of the current message that have not run yet. */
  #gathered: Gathered[] = [];
  #writes = 0;
  #writesBytes = 0;

  constructor(tenant: number, reply: (reply: WorkerReply) => void) {
    this.#tenant = tenant;
    this.#reply = reply;
  }

  /** Sets the page cache limit of the tenant's writer. */
  set cacheKibibytes(kibibytes: number) {
    if (kibibytes === this.#cacheKibibytes) return;
    this.#cacheKibibytes = kibibytes;
    if (this.#core !== undefined) this.#core.cacheKibibytes = kibibytes;
  }

  /** Reads and transaction statements run at once, ahead of accompanying writes, which await their batch. */
  handle(request: WorkerRequest): void {
    switch (request.kind) {
      case 'writes':
      case 'transaction':
        this.#gather(request);
        return;
      case 'read':
      case 'describe':
      case 'beginOptimistic':
      case 'step':
        this.#serve(request);
        return;
      default:
        this.flush();
        this.#serve(request);
    }
  }

  /** Serves a read during a long statement of this tenant. False if the read must wait for that to end. */
  readNested({ id, statement, mayLeave }: ReadRequest): boolean {
    const core = must(this.#core, 'an open tenant');
    if (core.hasUncapturedCommit) return false;
    try {
      if (!statement.internal) core.refuseIfDamaged();
      this.#answer(id, core.read(statement, mayLeave, true));
    } catch (error) {
      this.#fail(id, error);
    }
    return true;
  }

  /** Runs the writes that are waiting. Call at the end of each message. */
  flush(): void {
    const waiting = this.#gathered;
    if (waiting.length === 0) return;
    this.#gathered = [];
    this.#writes = 0;
    this.#writesBytes = 0;
    for (let from = 0; from < waiting.length;) {
      const { foreignKeys } = must(waiting[from], 'a waiting write');
      let to = from + 1;
      while (waiting[to]?.foreignKeys === foreignKeys) to += 1;
      this.#runWrites(waiting.slice(from, to), foreignKeys);
      from = to;
    }
  }

  #gather(item: Gathered): void {
    const count =
      item.kind === 'writes' ? item.ids.length : (item.whole?.statements.length ?? optimisticWritesMax);
    const bytes = item.kind === 'writes' ? item.bytes : (item.whole?.bytesMax ?? optimisticBytesMax);
    const fits = this.#writes + count <= batchStatementsMax && this.#writesBytes + bytes <= batchBytesMax;
    if (!fits) this.flush();
    this.#gathered.push(item);
    this.#writes += count;
    this.#writesBytes += bytes;
  }

  #runWrites(waiting: readonly Gathered[], foreignKeys: boolean): void {
    const core = must(this.#core, 'an open tenant');
    const batch: BatchMember[] = [];
    const owners: number[] = [];
    const ending: TransactionRequest[] = [];
    for (const item of waiting) {
      if (item.kind === 'writes') this.#guard(item, batch, owners);
      else {
        const isFirst = batch.length === 0;
        const runInBatch = () => {
          core.refuseIfDamaged();
          // A member that is run again alone must see that the rest of its batch has committed meanwhile.
          return core.runner.runInBatch(item, isFirst ? core.visibleSequence : undefined);
        };
        batch.push({ kind: 'transaction', run: runInBatch });
        owners.push(item.id);
        if (item.whole === undefined) ending.push(item);
      }
    }
    if (batch.length === 0) return;
    this.#commitBatch(batch, owners, ending, foreignKeys);
    for (const { session } of ending) core.runner.rollback(session);
  }

  /** A batch shares one log entry. Members that fail because it is full get an entry of their own. */
  #commitBatch(
    batch: readonly BatchMember[],
    owners: readonly number[],
    ending: readonly TransactionRequest[],
    foreignKeys: boolean,
  ): void {
    const core = must(this.#core, 'an open tenant');
    const runAlone = (index: number): void =>
      this.#commitBatch(batch.slice(index, index + 1), owners.slice(index, index + 1), ending, foreignKeys);
    const { outcomes, transactions } = core.runner.write(batch, foreignKeys);
    let bytes: number;
    try {
      bytes = this.#capture(Math.max(1, transactions));
    } catch (error) {
      const isTooLarge = isObError(error, 'OBS_LOG_ENTRY_TOO_LARGE');
      if (!isTooLarge && !isObError(error, 'OBS_TENANT_PAGE_DAMAGED')) throw error;
      if (isTooLarge && batch.length > 1) for (const index of batch.keys()) runAlone(index);
      else for (const id of owners) this.#fail(id, error);
      return;
    }
    const wasCrowded = batch.length > 1 && bytes >= growthMarginBytes;
    const crowdedOut: number[] = [];
    const ids: number[] = [];
    const changes: number[] = [];
    const rowids: (number | bigint)[] = [];
    for (let index = 0; index < outcomes.length; index++) {
      const outcome = must(outcomes[index], 'an outcome');
      const id = must(owners[index], 'the request of an outcome');
      if (outcome.kind === 'failed' && wasCrowded && lacksRoom(outcome.error)) crowdedOut.push(index);
      else if (outcome.kind === 'failed') this.#fail(id, outcome.error);
      else if (outcome.kind === 'committed')
        this.#answer(id, ending.some(each => each.id === id) ? [] : outcome.results);
      else if (
        outcome.result.kind === 'rows' ||
        outcome.result.remembered ||
        outcome.result.rowid ||
        outcome.result.warnings
      )
        this.#answer(id, outcome.result);
      else {
        ids.push(id);
        changes.push(outcome.result.changes);
        rowids.push(outcome.result.lastInsertRowid);
      }
    }
    const { visibleSequence: sequence } = core;
    if (ids.length > 0)
      this.#reply({ kind: 'written', tenant: this.#tenant, sequence, ids, changes, rowids });
    for (const index of crowdedOut) runAlone(index);
  }

  /** Adds the statements and their requests to a batch, and responds to those that the guard refuses. */
  #guard(write: RepeatedWrite, batch: BatchMember[], owners: number[]): void {
    const { sql, rowsMax, internal, pragmas, plannedFor, ids, parameters } = write;
    const core = must(this.#core, 'an open tenant');
    try {
      core.refuseIfDamaged();
      const kind = core.runner.guard(sql, internal);
      const count = parameters.length / ids.length;
      for (let index = 0; index < ids.length; index++) {
        const own = parameters.slice(index * count, (index + 1) * count);
        const requestId = write.requestIds?.[index];
        const id = must(ids[index], 'a request');
        const statement = { sql, parameters: own, rowsMax, internal, requestId, pragmas, plannedFor };
        batch.push({ statement, kind, id: internal ? undefined : id });
        owners.push(id);
      }
    } catch (error) {
      for (const id of ids) this.#fail(id, error);
    }
  }

  #serve(request: SingleRequest): void {
    const { id } = request;
    const isClients = (request.kind === 'read' || request.kind === 'step') && !request.statement.internal;
    beginStatement(isClients ? id : undefined, request.kind === 'step');
    try {
      const value = this.#run(request);
      if (value instanceof Promise) {
        // A failed flush must end the process. `#fail` rethrows unexpected errors, which are then fatal.
        void value.then(
          answer => this.#answer(id, answer),
          (error: unknown) => this.#fail(id, error),
        );
      } else if (request.kind === 'step')
        this.#answer(id, value, this.#core?.runner.snapshotSequence(request.session));
      else this.#answer(id, value);
    } catch (error) {
      const ended =
        (request.kind === 'step' || request.kind === 'commit') && !this.#core?.runner.has(request.session);
      this.#fail(id, error, ended);
    }
  }

  #run(request: SingleRequest): Answer | Promise<Answer> {
    if (request.kind === 'recover') {
      assert(this.#core === undefined, 'a database is taken over once');
      this.#core = TenantCore.recover(
        request.directory,
        request.tenantName,
        request.incarnation,
        request.redoTo,
      );
      this.#core.cacheKibibytes = this.#cacheKibibytes;
      return this.#core.recoveryStart;
    }
    if (request.kind === 'reopen') {
      assert(this.#core === undefined, 'a database is taken over once');
      this.#core = TenantCore.reopen(request.database, this.#cacheKibibytes);
      this.timer = request.busyMemory && new TurnTimer(request.busyMemory);
      return null;
    }
    const core = this.#core;
    // There is nothing to close if opening failed.
    if (core === undefined && request.kind === 'close') return null;
    if (core === undefined) throw new ObError('OBS_TENANT_NOT_OPEN', { tenant: '', state: 'closed' });
    switch (request.kind) {
      case 'redo':
        core.redo(request.chunk);
        return null;
      case 'lookAhead':
        return core.lookAhead(request.chunk).then(() => null);
      case 'start':
        this.timer = request.busyMemory && new TurnTimer(request.busyMemory);
        return core.start(request.mode, request.pageBytes, request.sizeBytesMax);
      case 'read':
        if (!request.statement.internal) core.refuseIfDamaged();
        return core.read(request.statement, request.mayLeave);
      case 'describe':
        return core.runner.describe(request);
      case 'begin':
        return begin(core, request);
      case 'beginOptimistic':
        core.runner.beginOptimistic(request);
        return null;
      case 'step':
        if (!request.statement.internal) core.refuseIfDamaged();
        return core.runner.step(request.session, request.statement, core.visibleSequence, request.hidesRowid);
      case 'openCursor':
        if (!request.inTransaction) core.beginRead(request.session);
        return core.runner.openCursor(request.session, request.statement, !request.inTransaction);
      case 'fetch':
        core.refuseIfDamaged();
        return core.runner.fetch(request.session);
      case 'closeCursor':
        core.runner.closeCursor(request.session);
        return null;
      case 'commit':
        if (core.runner.commit(request.session, request.isFinal, request.outcome)) this.#capture(1);
        return null;
      case 'rollback':
        core.runner.rollback(request.session);
        return null;
      case 'apply':
        return core.apply(request.chunk, request.listsPages);
      case 'promote':
        return core.promote();
      case 'demote':
        return core.demote(request.position, request.appliedLsn);
      case 'undo':
        core.undo(request.sequence);
        return null;
      case 'prepareCopy':
        return core.prepareCopy(request.end, request.verifiesWal);
      case 'copy':
        return copy(core, request);
      case 'makeDurable':
        return core.makeDurable();
      case 'openSnapshot':
        return core.openSnapshot(request.from);
      case 'readSnapshot':
        return core.readSnapshot(request.snapshot);
      case 'closeSnapshot':
        core.closeSnapshot(request.snapshot);
        return null;
      case 'verifyPages':
        return core.verifyPages(request.first);
      case 'preparePast':
        return core.pastState(request.path).prepare(request.record);
      case 'surveyPast':
        return core.pastState(request.path).pageUse();
      case 'comparePast':
        return core.pastState(request.path).compare(request.pages);
      case 'writePast':
        this.#announce(core.commitRedo(core.pastState(request.path).redo(request)));
        return null;
      case 'barrier':
        return null;
      case 'catchUp':
        assert(!core.runner.inWriteTransaction, 'the writer is held');
        return this.#announce(core.captureForeign());
      case 'rest':
        core.rest();
        return null;
      case 'suspend':
        return core.suspend();
      case 'close':
        this.#core = undefined;
        return core.close().then(() => null);
      default:
        return unreachable(request);
    }
  }

  /** Returns the size of the redo. */
  #capture(transactions: number): number {
    const captured = must(this.#core, 'an open tenant').capture(transactions, this.#onRewound);
    this.#announce(captured);
    return captured?.commit.bytes ?? 0;
  }

  readonly #onRewound = (): void => this.#reply({ kind: 'rewound', tenant: this.#tenant });

  /** Returns how many commits there were. */
  #announce(captured: NumberedCommit | undefined): number {
    const core = must(this.#core, 'an open tenant');
    if (captured === undefined) return 0;
    const { sequence, commit } = captured;
    this.#reply({
      kind: 'captured',
      tenant: this.#tenant,
      sequence,
      body: commit.parts,
      bytes: commit.bytes,
      storage: core.storage(),
    });
    return commit.commits;
  }

  #answer(id: number, value: Answer, sequence = this.#core?.visibleSequence ?? 0): void {
    this.#reply({ kind: 'answer', id, tenant: this.#tenant, sequence, value });
  }

  #fail(id: number, error: unknown, transactionEnded = false): void {
    const known = error instanceof ObError ? error : statementError(error, '');
    if (!(known instanceof ObError)) throw known;
    const sequence = this.#core?.visibleSequence ?? 0;
    this.#reply({
      kind: 'failure',
      id,
      tenant: this.#tenant,
      sequence,
      error: errorMessage(this.#core?.sizeLimit?.explain(known) ?? known),
      transactionEnded,
    });
  }
}

const lacksRoom = (error: unknown): boolean =>
  isObError(error, 'OBS_LOG_ENTRY_TOO_LARGE') || isObError(error, 'OBS_SQL_DISK_FULL');

function begin(core: TenantCore, request: WorkerOperations['begin']['request']): TransactionStart {
  const { session, access, foreignKeys } = request;
  if (access !== 'write' && access !== 'upgrade') {
    core.beginRead(session, access);
    return { mayRefuseCommit: false };
  }
  if (access === 'upgrade') core.runner.upgrade(session, foreignKeys, core.visibleSequence);
  else core.runner.beginWrite(session, foreignKeys);
  return { mayRefuseCommit: core.runner.mayRefuseCommit };
}

/** At the WAL limit, a leader's copy waits for readers. Snapshots in this thread cannot end meanwhile. */
function copy(core: TenantCore, { end, readersWaitMs }: WorkerOperations['copy']['request']): CopiedState {
  const work = () => core.copy(end, readersWaitMs);
  return end === null || readersWaitMs === 0
    ? work()
    : core.runner.withoutSnapshots(core.visibleSequence, work);
}

type TransactionRequest = Extract<WorkerRequest, { readonly kind: 'transaction' }>;
/** The requests that share commits. */
type Gathered = RepeatedWrite | TransactionRequest;
type SingleRequest = Exclude<WorkerRequest, Gathered>;
type Answer = WorkerOperations[OperationName]['answer'];
