/**
 * Handles one tenant's requests in its worker: translates them into `TenantCore` calls, batches the writes of
 * a message, and replies. Every reply carries the newest commit that its session may have seen.
 *
 * Catalogued errors and SQLite errors are returned as replies. Any other error ends the worker. Unless it
 * comes from a tenant's SQL (`statement-faults.ts`), it is a broken invariant and ends the server too.
 */
import { assert, must, unreachable } from '../../base/assert.ts';
import { isObError, ObError, reviveError } from '../../base/errors.ts';
import type { RowsResult, StatementResult } from '../engine.ts';
import { isPlainDone } from '../flat-messages.ts';
import { beginStatement, hasRunLong, showRequest } from '../isolation/interrupt-check.ts';
import {
  batchBytesMax,
  batchStatementsMax,
  optimisticBytesMax,
  optimisticWritesMax,
  writerCacheKibibytesMin,
} from '../limits.ts';
import { isSqliteError, statementError } from '../sqlite-errors.ts';
import { resultBytes } from './cells.ts';
import { beginsWrite, HeldRequests } from './held-requests.ts';
import { HeldResults } from './held-results.ts';
import { verifyRun } from './page-runs.ts';
import { asStatement, markFault } from './statement-faults.ts';
import { type NumberedCommit, TenantCore } from './tenant-core.ts';
import {
  type CopiedState,
  type ErrorMessage,
  errorMessage,
  type TransactionStart,
  type OperationName,
  type ReadRequest,
  type WorkerOperations,
  type WorkerReply,
  type WorkerRequest,
  type RepeatedWrite,
} from '../worker-messages.ts';
import type { BatchMember, BatchOutcome } from './write-batch.ts';

/** The requests that a commit answers. */
interface Committers {
  readonly ids: readonly number[];
  /** The one request is the COMMIT of an explicit transaction. */
  readonly isCommit: boolean;
  readonly succeed: () => void;
}

export class TenantRequestHandler {
  readonly #tenant: number;
  readonly #reply: (reply: WorkerReply) => void;
  #core: TenantCore | undefined;
  #cacheKibibytes = writerCacheKibibytesMin;
  /** The writes of the current message that have not run yet. */
  #gathered: Gathered[] = [];
  #writes = 0;
  #writesBytes = 0;
  /** The owners of a staged commit that has not taken effect yet, and the newest commit before it. */
  #unanswered: (Committers & { readonly sequence: number }) | undefined;
  readonly #held = new HeldRequests();
  readonly #results = new HeldResults();
  /** The room left for the results of the writer's chain of steps. It has ended unless this is positive. */
  #chainBytes = 0;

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
        this.#serveInTurn(request);
        return;
      default:
        this.flush();
        this.#serveInTurn(request);
    }
  }

  /** Serves a read during a long statement of this tenant. False if the read must wait for that to end. */
  readNested({ id, statement, mayLeave }: ReadRequest): boolean {
    const core = must(this.#core, 'an open tenant');
    if (core.hasUncapturedCommit) return false;
    try {
      if (!statement.internal) core.refuseIfDamaged();
      this.#answer(id, this.#holdIfLarge(core.read(statement, mayLeave, true)));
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
    this.#dropSparePages(core);
    if (core.staged.isActive) return this.#held.add(waiting, () => this.#runWrites(waiting, foreignKeys));
    const batch: BatchMember[] = [];
    const owners: number[] = [];
    const ending: TransactionRequest[] = [];
    for (const item of waiting) {
      if (item.kind === 'writes') this.#guard(item, batch, owners);
      else {
        const isFirst = batch.length === 0;
        const runInBatch = () => {
          showRequest(item.id);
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

  /** A batch shares one commit. */
  #commitBatch(
    batch: readonly BatchMember[],
    owners: readonly number[],
    ending: readonly TransactionRequest[],
    foreignKeys: boolean,
  ): void {
    const core = must(this.#core, 'an open tenant');
    const { outcomes, transactions } = asStatement(() => core.runner.write(batch, foreignKeys));
    const succeed = (): void => this.#answerBatch(outcomes, owners, ending);
    this.#capture(Math.max(1, transactions), { ids: owners, isCommit: false, succeed });
    if (outcomes.some(({ kind }) => kind === 'failed')) core.shrinkWal();
  }

  #answerBatch(
    outcomes: BatchOutcome['outcomes'],
    owners: readonly number[],
    ending: readonly TransactionRequest[],
  ): void {
    const core = must(this.#core, 'an open tenant');
    const ids: number[] = [];
    const changes: number[] = [];
    const rowids: (number | bigint)[] = [];
    for (let index = 0; index < outcomes.length; index++) {
      const outcome = must(outcomes[index], 'an outcome');
      const id = must(owners[index], 'the request of an outcome');
      if (outcome.kind === 'failed') this.#fail(id, markFault(outcome.error));
      else if (outcome.kind === 'committed')
        this.#answer(id, ending.some(each => each.id === id) ? [] : outcome.results);
      else if (!isPlainDone(outcome.result)) this.#answer(id, outcome.result);
      else {
        ids.push(id);
        changes.push(outcome.result.changes);
        rowids.push(outcome.result.lastInsertRowid);
      }
    }
    const { visibleSequence: sequence } = core;
    if (ids.length > 0)
      this.#reply({ kind: 'written', tenant: this.#tenant, sequence, ids, changes, rowids });
  }

  /** Adds the statements and their requests to a batch, and responds to those that the guard refuses. */
  #guard(write: RepeatedWrite, batch: BatchMember[], owners: number[]): void {
    const { sql, rowsMax, internal, pragmas, plannedFor, ids, parameters } = write;
    const core = must(this.#core, 'an open tenant');
    try {
      core.refuseIfDamaged();
      const kind = asStatement(() => core.runner.guard(sql, internal));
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

  #serveInTurn(request: SingleRequest): void {
    const core = this.#core;
    if (core !== undefined && beginsWrite(request)) this.#dropSparePages(core);
    if (
      core?.staged.isActive === true &&
      this.#held.mustWait(request, session => core.runner.isOptimistic(session))
    )
      this.#held.add([request], () => this.#serveInTurn(request));
    else this.#serve(request);
  }

  #serve(request: SingleRequest): void {
    const { id } = request;
    const isClients = (request.kind === 'read' || request.kind === 'step') && !request.statement.internal;
    showRequest(id);
    beginStatement(isClients ? id : undefined, request.kind === 'step');
    try {
      const value = this.#run(request);
      if (value === undefined) return;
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
      if (ended) this.#core?.shrinkWal();
    }
  }

  /** Returns undefined for a request that its commit answers. */
  #run(request: SingleRequest): Answer | Promise<Answer> | undefined {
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
        core.staged.stagedFromBytes = request.stagedFromBytes;
        core.numberFrom(request.lastSequence ?? 0);
        return core.start(request.mode, request.pageBytes, request.sizeBytesMax);
      case 'read':
        if (!request.statement.internal) core.refuseIfDamaged();
        return this.#holdIfLarge(core.read(request.statement, request.mayLeave));
      case 'describe':
        return asStatement(() => core.runner.describe(request));
      case 'begin':
        return begin(core, request);
      case 'beginOptimistic':
        core.runner.beginOptimistic(request);
        return null;
      case 'step':
        return request.chain === undefined
          ? this.#holdIfLarge(step(core, request))
          : this.#stepInChain(core, request, request.chain);
      case 'openCursor':
        return this.#openCursor(core, request);
      case 'fetch':
        core.refuseIfDamaged();
        return asStatement(() => this.#results.next(request.heldAs, request.format));
      case 'closeCursor':
        if (request.session !== undefined) core.runner.closeCursor(request.session);
        if (request.heldAs !== undefined) this.#results.release(request.heldAs);
        return null;
      case 'commit':
        if (!core.runner.commit(request.session, request.isFinal, request.outcome)) return null;
        this.#capture(1, this.#committer(request));
        return undefined;
      case 'rollback': {
        const wasWriting = core.runner.inWriteTransaction;
        const hasUnstoredIds = core.runner.rollback(request.session, request.usesUpIds);
        if (wasWriting) core.shrinkWal();
        return hasUnstoredIds;
      }
      case 'continueStaged':
        if (core.staged.isActive) this.#continueStaged(core);
        return core.staged.needs;
      case 'discardStaged':
        core.staged.discard(reviveError(request.cause));
        return null;
      case 'abandonStaged':
        this.#abandonStaged(core, request.cause);
        return null;
      case 'apply':
        return core.apply(request.chunk, request.listsPages);
      case 'promote':
        return core.promote();
      case 'demote':
        return core.demote(request.position, request.appliedLsn);
      case 'undo':
        // The held writes were sent before the undo, so it must cover them.
        this.#abandonStaged(core, request.cause);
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
        return request.runBytes === undefined
          ? core.verifyPages(request.first)
          : verifyRun(core, request.first, request.runBytes);
      case 'preparePast':
        return core.preparePast(request.path, request.record);
      case 'writePast':
        core.stagePast(request.path);
        this.#beginStaged(core, this.#committer(request));
        return undefined;
      case 'barrier':
        return null;
      case 'catchUp':
        // A transaction that waited for a staged commit begins as that ends. The sender then asks again.
        return core.staged.isActive || core.runner.inWriteTransaction
          ? 0
          : this.#announce(core.captureForeign());
      case 'rest':
        core.rest();
        return null;
      case 'suspend':
        return this.#results.isEmpty ? core.suspend() : 'in-use';
      case 'close':
        this.#abandonStaged(core, errorMessage(new ObError('OBS_SQL_SERVER_SHUTDOWN')));
        this.#results.clear();
        this.#core = undefined;
        return core.close().then(() => null);
      default:
        return unreachable(request);
    }
  }

  #holdIfLarge(answer: WorkerOperations['read' | 'step']['answer']): Answer {
    return answer?.kind === 'rows' && answer.isLarge === true ? this.#results.hold(answer) : answer;
  }

  #openCursor(core: TenantCore, request: WorkerOperations['openCursor']['request']): RowsResult {
    const { session, statement, inTransaction } = request;
    if (!inTransaction) core.beginRead(session);
    const { runner } = core;
    const { isLast, samples, ...first } = asStatement(() =>
      runner.openCursor(session, statement, !inTransaction),
    );
    if (isLast) return { kind: 'rows', ...first };
    return this.#results.hold(first, { samples, next: () => runner.fetch(session) });
  }

  /** A step that fails, runs long or uses up the room ends its chain. */
  #stepInChain(core: TenantCore, request: StepRequest, chain: number | 'next'): StatementResult | null {
    if (chain === 'next' && this.#chainBytes <= 0) return null;
    const room = chain === 'next' ? this.#chainBytes : chain;
    this.#chainBytes = 0;
    const result = step(core, request);
    if (result !== null && !hasRunLong()) this.#chainBytes = room - resultBytes(result);
    return result;
  }

  #dropSparePages(core: TenantCore): void {
    if (core.staged.isActive) return;
    try {
      this.#announce(core.staged.dropSparePages(() => core.capture(0, this.#onRewound)));
    } catch (error) {
      // The write that follows reports damage or a full disk, if they concern it.
      const isExpected =
        isSqliteError(error) || (isObError(error) && !isObError(error, 'OBS_TENANT_CAPTURE_LOST'));
      if (!isExpected) throw error;
    }
    if (core.staged.isActive) this.#reply({ kind: 'staging', tenant: this.#tenant, ids: [] });
  }

  #committer({ id, kind }: SingleRequest): Committers {
    return { ids: [id], isCommit: kind === 'commit', succeed: () => this.#answer(id, null) };
  }

  /** Captures the last call's commit, and answers its requests: now, or when a staged commit takes effect. */
  #capture(transactions: number, committers: Committers): void {
    const core = must(this.#core, 'an open tenant');
    try {
      this.#announce(core.capture(transactions, this.#onRewound));
    } catch (error) {
      if (!isRefusedCommit(error)) throw error;
      for (const id of committers.ids) this.#fail(id, error, committers.isCommit);
      return;
    }
    if (core.staged.isActive) this.#beginStaged(core, committers);
    else committers.succeed();
  }

  #beginStaged(core: TenantCore, committers: Committers): void {
    this.#unanswered = { ...committers, sequence: core.visibleSequence };
    this.#reply({ kind: 'staging', tenant: this.#tenant, ids: committers.ids });
  }

  #continueStaged(core: TenantCore): void {
    let entry: ReturnType<TenantCore['staged']['step']>;
    try {
      entry = core.staged.step();
    } catch (error) {
      // A WAL that cannot grow fails this commit, and not the server.
      const isFileError = isObError(error, 'OBS_TENANT_FILE_FAILED');
      const cause = isFileError ? new ObError('OBS_TENANT_NO_ROOM', { why: error.message }) : error;
      this.#endStaged(core, cause);
      throw cause;
    }
    this.#announce(entry?.captured);
    if (entry?.commits === true) {
      this.#unanswered?.succeed();
      this.#unanswered = undefined;
    }
    if (!core.staged.isActive) this.#endStaged(core);
  }

  /** A held write may turn out to be large too. */
  #abandonStaged(core: TenantCore, cause: ErrorMessage): void {
    while (core.staged.isActive) this.#endStaged(core, reviveError(cause));
    core.staged.mayHaveSparePages = true;
  }

  /** `cause` answers the commit's requests, unless it has taken effect. */
  #endStaged(core: TenantCore, cause?: unknown): void {
    core.staged.end();
    this.#reply({ kind: 'staging-ended', tenant: this.#tenant });
    // The entries so far have changed no row, so the failure does not depend on them.
    const { ids = [], isCommit, sequence } = this.#unanswered ?? {};
    for (const id of ids) this.#fail(id, cause, isCommit, sequence);
    this.#unanswered = undefined;
    for (const work of this.#held.take()) work();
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

  #fail(
    id: number,
    error: unknown,
    transactionEnded = false,
    sequence = this.#core?.visibleSequence ?? 0,
  ): void {
    const known = error instanceof ObError ? error : statementError(error, '');
    if (!(known instanceof ObError)) {
      // A batch has run other statements since this one.
      showRequest(id);
      throw known;
    }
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

/** The commit was taken out of the WAL again. */
const isRefusedCommit = (error: unknown): boolean =>
  isObError(error, 'OBS_TENANT_NO_ROOM') || isObError(error, 'OBS_TENANT_PAGE_DAMAGED');

function begin(core: TenantCore, request: WorkerOperations['begin']['request']): TransactionStart {
  const { session, access, foreignKeys } = request;
  if (access !== 'write' && access !== 'upgrade') {
    core.beginRead(session, access);
    return { mayRefuseCommit: false };
  }
  if (access === 'upgrade')
    asStatement(() => core.runner.upgrade(session, foreignKeys, core.visibleSequence));
  else asStatement(() => core.runner.beginWrite(session, foreignKeys));
  return { mayRefuseCommit: core.runner.mayRefuseCommit };
}

function step(core: TenantCore, { session, statement, hidesRowid }: StepRequest): StatementResult | null {
  if (!statement.internal) core.refuseIfDamaged();
  return asStatement(() => core.runner.step(session, statement, core.visibleSequence, hidesRowid));
}

/** At the WAL limit, a leader's copy waits for readers. Snapshots in this thread cannot end meanwhile. */
function copy(core: TenantCore, { end, readersWaitMs }: WorkerOperations['copy']['request']): CopiedState {
  const work = () => core.copy(end, readersWaitMs);
  return end === null || readersWaitMs === 0
    ? work()
    : core.runner.withoutSnapshots(core.visibleSequence, work);
}

type StepRequest = WorkerOperations['step']['request'];
type TransactionRequest = Extract<WorkerRequest, { readonly kind: 'transaction' }>;
/** The requests that share commits. */
type Gathered = RepeatedWrite | TransactionRequest;
type SingleRequest = Exclude<WorkerRequest, Gathered>;
type Answer = WorkerOperations[OperationName]['answer'];
