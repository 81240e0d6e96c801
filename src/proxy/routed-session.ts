/**
 * One authenticated session, with a link to the leader and one to a replica if it reads there. Routes each
 * command, moves the session when its server changes, and applies the retry rules when that server is lost.
 * `session-continuity.ts` then resolves a write and replays a transaction.
 *
 * Servers report the session's state with their responses, so a move does not need the old server.
 */
import { catalogue } from '../base/catalogue.ts';
import { isObError, ObError } from '../base/errors.ts';
import {
  type Classification,
  hidesError,
  type Interruption,
  type Kill,
  keepsConnection,
  recoveryOf,
} from '../client/retry-rules.ts';
import { chooseReader, leaderFor, type Member, type Routing } from '../client/routing.ts';
import { encodeError, encodeOk, errorNumberOf, unknownErrorNumber } from '../mysql/answers.ts';
import { loginTimeoutMs } from '../mysql/limits.ts';
import type { PacketChannel } from '../mysql/packet-channel.ts';
import { type Frame, frameFlag, noBytes } from '../mysql/proxy-frames.ts';
import type { ClientClaim } from '../mysql/proxy-login.ts';
import { command, status } from '../mysql/wire-constants.ts';
import { commitsAlone } from './continuity-core.ts';
import { killAt, mayBeElsewhere } from './kill.ts';
import { attachRetryMs, connectionIdMin, recordBytesMax, replicaRetryMs } from './limits.ts';
import { closeAt, type ProxiedStatement, ProxiedStatements } from './prepared-statements.ts';
import { ReportedState } from './reported-state.ts';
import { bytesOf, ResponseCopy } from './response-copy.ts';
import { isSuccess, type LinkOwner, type Outcome, ServerLink } from './server-link.ts';
import { type Command, type ContinuedSession, SessionContinuity } from './session-continuity.ts';
import type { SessionLogin, SessionOptions, SessionSnapshot } from './session-types.ts';
import { type Hold, newHold, type TenantWatch, type WatchingSession } from './tenant-watch.ts';
import type { RecordedSession } from './traffic-recorder.ts';

const idleTimeoutNumber = catalogue.OBS_SQL_IDLE_TIMEOUT.mysql.number;

/** No replica reaches this SCN. It marks a write of unknown outcome until the leader has answered a read. */
const unknownScn = Number.POSITIVE_INFINITY;
export const droppedReason = 'the tenant was dropped';
const transactionFlags = frameFlag.bound | frameFlag.inTransaction;

export class RoutedSession implements LinkOwner, WatchingSession, RecordedSession {
  readonly login: SessionLogin;
  readonly watch: TenantWatch;
  readonly statements = new ProxiedStatements();
  readonly continuity: SessionContinuity;
  /** The frame flags of the last response. */
  flags: number = frameFlag.autocommit;
  /** The sequence number of the next packet to the client. */
  sequence = 0;
  /** The error number of the last command. */
  error: number | null = null;
  /** Why the session has closed its client's connection, or why it must close after its error. */
  endReason: string | undefined;
  readonly #options: SessionOptions;
  readonly #client: PacketChannel;
  #leader: ServerLink | undefined;
  #replica: ServerLink | undefined;
  /** The links that are logging in. Their responses are not for the client. */
  readonly #opening = new Set<ServerLink>();
  /** True while a command is being sent to the leader or is running there. */
  #usesLeader = false;
  /** The last login at a leader that was not caused by a command. */
  #attached: { readonly key: string; readonly at: number } | undefined;
  #attaching: Promise<void> | undefined;
  /** If set, the response is collected here and not sent to the client. */
  #withheld: ResponseCopy | undefined;
  /** If set, the response is also collected here. */
  #copy: ResponseCopy | undefined;
  /** The beginning of the last response, until its command ends. */
  #response = noBytes;
  readonly #reported = new ReportedState();
  /** A replica must have reached this SCN to show the session's own writes. */
  #writtenScn = 0;
  /** The SCN that the last response reported. */
  #reportedScn = 0;
  /** The value of `splitReads` at login. Only if it was set does the leader report each write's SCN. */
  #splitsReads: boolean;
  #statementBytesMax = 0;
  #mayWrite = false;
  /** The transaction was lost with a link, and the client has not been told yet. */
  #isTransactionLost = false;
  /** The routing under which `#replica` was chosen. */
  #replicaRouting: Routing | undefined;
  #replicaRetryAt = 0;

  constructor(options: SessionOptions, client: PacketChannel, watch: TenantWatch, login: SessionLogin) {
    this.#options = options;
    this.#client = client;
    this.watch = watch;
    this.login = login;
    this.#splitsReads = options.settings.splitReads;
    this.continuity = new SessionContinuity(options, this.#continued());
    watch.sessions.add(this);
  }

  get server(): string | null {
    return this.#reported.link?.isClosed === false ? this.#reported.link.member.address : null;
  }

  get inTransaction(): boolean {
    return (this.flags & frameFlag.inTransaction) !== 0;
  }

  /** The status flags for a response that the proxy writes itself. */
  get statusFlags(): number {
    const autocommit = (this.flags & frameFlag.autocommit) === 0 ? 0 : status.autocommit;
    return autocommit | (this.#isOpenForClient ? status.inTransaction : 0);
  }

  get #isOpenForClient(): boolean {
    return this.inTransaction || this.#isTransactionLost;
  }

  get isBusy(): boolean {
    return this.#usesLeader;
  }

  get canMove(): boolean {
    return (this.flags & transactionFlags) === 0;
  }

  snapshot(): SessionSnapshot {
    return {
      login: this.login,
      flags: this.flags,
      ...this.#reported.save(),
      writtenScn: this.#writtenScn,
      splitsReads: this.#splitsReads,
      isTransactionLost: this.#isTransactionLost,
      statementBytesMax: this.#statementBytesMax,
      statements: this.statements.snapshot(),
    };
  }

  /** Takes the place of `open`. The session then logs in to the leader, as after a leader change. */
  restore(snapshot: SessionSnapshot): void {
    this.flags = snapshot.flags;
    this.#reported.restore(snapshot.state, snapshot.counters);
    this.#writtenScn = snapshot.writtenScn;
    this.#splitsReads = snapshot.splitsReads;
    this.#isTransactionLost = snapshot.isTransactionLost;
    this.#statementBytesMax = snapshot.statementBytesMax;
    this.#client.payloadBytesMax = snapshot.statementBytesMax;
    this.statements.restore(snapshot.statements);
    void this.watch.attach([this]);
  }

  /** The first login. Returns the server's OK or error packet. Throws what `TenantWatch.leader` throws. */
  async open(schema: string | null): Promise<{ readonly failed: boolean; readonly packet: Buffer }> {
    const link = await this.#connect(this.#newHold(), schema);
    if (link !== undefined) {
      this.#statementBytesMax = link.statementBytesMax;
      this.#client.payloadBytesMax = link.statementBytesMax;
    }
    return { failed: link === undefined, packet: this.#takeResponse() };
  }

  /** Runs a command and forwards its response. Throws what the client must be told instead. */
  async run(request: Command, onSuccess?: (link: ServerLink, response: Buffer) => void): Promise<void> {
    const { kind, kill, isPlainSelect } = request.classification;
    this.#mayWrite = kind !== 'read' && kind !== 'protocol';
    if (this.#isForReplica(request) && (await this.#readOnReplica(request))) return;
    const wasOpen = this.#isOpenForClient;
    let hasSucceeded = false;
    this.#usesLeader = true;
    try {
      if (this.#attaching !== undefined) await this.#attaching;
      // The ids of direct connections differ from server to server.
      if (kill !== undefined && kill.connectionId >= connectionIdMin) await this.#kill(request, kill);
      else await this.#runOnLeader(request, onSuccess);
      hasSucceeded = this.error === null;
    } catch (error) {
      // There is nothing to roll back, and an error here would hide that of the COMMIT before it.
      const isRollback = kind === 'rollback' && request.bytes[4] === command.query;
      if (isRollback && !this.#isOpenForClient && !this.watch.isDropped(this.login.target))
        return this.#sendOk(this.sequence);
      const reportsRollback = isObError(error, 'OBS_PROXY_TRANSACTION_LOST');
      const failure = { wasOpen, isOpen: this.#isOpenForClient, reportsRollback };
      if (keepsConnection(request.classification, failure)) throw error;
      this.endReason ??= 'a command that changes the session or ends its transaction failed';
      if (hidesError(request.classification, failure, commitsAlone(this.flags))) this.#client.destroy();
      throw error;
    } finally {
      this.#usesLeader = false;
      this.continuity.endCommand();
      if (this.#mayWrite && !hasSucceeded) this.#writtenScn = unknownScn;
    }
    if (this.#writtenScn === unknownScn && hasSucceeded && isPlainSelect && !this.inTransaction)
      this.#writtenScn = this.#reportedScn;
  }

  /** Moves an idle session to the leader, so that SHOW PROCESSLIST, KILL and the idle limit apply to it. */
  async attach(): Promise<void> {
    const hold = this.#newHold();
    const member = this.watch.leaderNow(hold);
    if (member === undefined || hold.isLogin || this.#usesLeader || this.#client.closed) return;
    const at = this.#options.clock.now();
    const isRepeat = member.key === this.#attached?.key && at < this.#attached.at + attachRetryMs;
    if (isRepeat || this.#usableLeader(hold) !== undefined) return;
    this.#attached = { key: member.key, at };
    this.#attaching = this.#openLeader(member, null).then(({ link }) => {
      this.#attaching = undefined;
      if (link.isClosed) return;
      this.#reported.sendTo(link, 0, this.#options.writer);
      if (this.#reported.link?.isClosed !== false) this.#reported.link = link;
    });
    await this.#attaching;
  }

  /** A command that waits for a leader gets the same error from the watch. */
  endIfDropped(): void {
    const { target, tenant } = this.login;
    if (!this.#client.idle || !this.watch.isDropped(target)) return;
    const { writer } = this.#options;
    encodeError(writer.start(0), new ObError('OBS_PROXY_TENANT_DROPPED', { tenant }));
    this.endReason = droppedReason;
    this.#client.end(writer.take());
  }

  /** Holds the leader's response back while other servers may have the session. */
  async #kill(request: Command, kill: Kill): Promise<void> {
    const { sequence } = this;
    const withheld = new ResponseCopy(Number.POSITIVE_INFINITY);
    this.#withheld = withheld;
    await this.#runOnLeader(request).finally(() => {
      this.#withheld = undefined;
    });
    const response = bytesOf(withheld.text ?? '');
    const { members, routing } = this.watch;
    const others = members.filter(({ key }) => routing.lagMs.has(key) && key !== this.#leader?.member.key);
    const logIn = (link: ServerLink): Promise<Outcome> => this.#logIn(link, 'replica', null);
    if (!mayBeElsewhere(this.error, response) || !(await killAt(this.#options, others, logIn, kill)))
      return this.#client.send(response);
    return this.#sendOk(sequence);
  }

  #sendOk(sequence: number): Promise<void> | undefined {
    const writer = this.#options.writer.start(sequence);
    this.error = null;
    encodeOk(writer, { changes: 0, lastInsertId: 0, info: '', status: this.statusFlags, warnings: 0 });
    return this.#client.send(writer.take());
  }

  async #runOnLeader(
    request: Command,
    onSuccess?: (link: ServerLink, response: Buffer) => void,
  ): Promise<void> {
    const { classification } = request;
    if (this.#mayWrite && (this.flags & frameFlag.bound) !== 0) this.#leaveReplacedPrimary();
    const hold = this.#newHold();
    const { continuity } = this;
    let { bytes } = request;
    let committedAt: string | undefined;
    let isRetry = false;
    while (!this.#client.closed) {
      if (this.#isTransactionLost) await this.#replayOrReport(classification, hold);
      const link = this.#usableLeader(hold) ?? (await this.#move(hold, committedAt));
      if (link === undefined) return this.#endWith(this.#takeResponse());
      if (link.isClosed || this.#isTransactionLost) continue;
      if (isRetry) this.#options.counters.retries++;
      const attempt = continuity.attempt(link, request, this.flags, this.#reported.holdsLocks);
      this.#copy = attempt?.copy;
      const outcome = await this.#exchange(link, request, continuity.identified(bytes, attempt), 0);
      this.#copy = undefined;
      const response = this.#takeResponse();
      if (outcome.kind === 'answered') {
        continuity.answered(request, attempt, outcome.flags, this.#reported.holdsLocks);
        if (isSuccess(outcome)) onSuccess?.(link, response);
        else this.error = errorNumberOf(response);
        return;
      }
      if (outcome.kind === 'closed' && outcome.isInBody) return this.#abort(outcome.why);
      const { address } = link.member;
      const ranLong = outcome.kind === 'closed' && this.watch.ranLong(link.member);
      if (ranLong) continuity.forbidReplay();
      const wasBound = outcome.kind === 'refused' ? outcome.wasBound : (this.flags & frameFlag.bound) !== 0;
      if ((this.flags & frameFlag.bound) !== 0) {
        this.flags &= ~transactionFlags;
        // The statement committed the transaction before it was refused.
        if (!wasBound) committedAt = address;
      }
      this.#failed(link, outcome, hold);
      const isPartial = outcome.kind === 'refused' ? outcome.rest.length > 0 : outcome.isPartial;
      let progress: Interruption['progress'] = outcome.kind === 'refused' ? 'refused' : 'sent';
      if (outcome.kind === 'refused') {
        hold.needsWrites ||= this.#mayWrite;
        if (isPartial) bytes = outcome.rest;
        this.#options.requests.skipPast(outcome.lastSequence ?? 0);
      } else if (attempt !== undefined && attempt.protection !== 'none' && !isPartial) {
        const resolution = await continuity.resolve(request, attempt, hold);
        if (resolution === 'unknown') throw this.#outcomeUnknown(address);
        if (resolution !== 'not committed') return this.#client.send(resolution);
        progress = 'refused';
      }
      if (wasBound && progress === 'refused' && !isPartial) this.#isTransactionLost = true;
      else this.#recover(classification, progress, wasBound, address);
      // A second attempt would repeat the rows that the client already has.
      if (outcome.kind === 'closed' && isPartial) return this.#abort(outcome.why);
      if (ranLong && !this.#isTransactionLost) throw new ObError('OBS_PROXY_NOT_RESENT', { address });
      isRetry = true;
    }
  }

  /** Returns if the command may be sent. A ROLLBACK needs no transaction. */
  async #replayOrReport(classification: Classification, hold: Hold): Promise<void> {
    const isOpen = classification.kind !== 'rollback' && (await this.continuity.replay(hold));
    // The new link may have closed since its last response.
    if (isOpen) this.#isTransactionLost = (this.flags & frameFlag.bound) === 0;
    else if (!this.#client.closed) this.#recover(classification, 'unsent', true, '');
  }

  /** What `SessionContinuity` needs of this session. */
  #continued(): ContinuedSession {
    return {
      watch: this.watch,
      position: () => ({ flags: this.flags, ...this.#reported.save() }),
      returnTo: position => {
        this.flags = position.flags;
        this.#reported.returnTo(position);
      },
      leader: async hold => this.#usableLeader(hold) ?? this.#connect(hold, null),
      withhold: async (link, request, hold) => {
        const [sequence, outer, copy] = [this.sequence, this.#withheld, new ResponseCopy(recordBytesMax)];
        this.#withheld = copy;
        const outcome = await this.#exchange(link, request, request.bytes, 0);
        [this.sequence, this.#withheld, this.#response] = [sequence, outer, noBytes];
        if (outcome.kind !== 'answered') this.#failed(link, outcome, hold);
        return { outcome, response: copy.text };
      },
      abandon: (link, why) => {
        this.#leader = undefined;
        link.close(why);
      },
      closeUnused: link => this.statements.closeRemoved(link, this.#options.writer),
    };
  }

  closeStatement(statement: ProxiedStatement): void {
    this.statements.remove(statement);
    for (const link of [this.#leader, this.#replica]) closeAt(link, statement.id, this.#options.writer);
  }

  /** COM_RESET_CONNECTION has succeeded on the leader. */
  wasReset(): void {
    this.statements.clear();
    this.#leader?.statements.clear();
    this.#replica?.close('the session was reset');
  }

  close(): void {
    this.flags = 0;
    this.continuity.endTransaction();
    this.watch.leave(this);
    const links = [this.#leader, this.#replica];
    this.#leader = undefined;
    for (const link of links) link?.close('the client left');
  }

  /** A write is given up only when waiting for the hung server has no point: its outcome is unknown then. */
  checkLinks(): void {
    const why = 'the server does not respond';
    if (this.#replica !== undefined && this.watch.hungMs(this.#replica.member) !== undefined)
      this.#replica.close(why);
    const hungMs = this.#leader === undefined ? undefined : this.watch.hungMs(this.#leader.member);
    if (hungMs === undefined) return;
    const isReplaced = leaderFor(this.watch.routing, this.login.target) !== null;
    if (isReplaced || hungMs > this.#options.settings.holdMs) this.#leader?.close(why);
  }

  frame(link: ServerLink, frame: Frame, body: Buffer): void {
    this.#response = body;
    if ((frame.flags & frameFlag.ended) !== 0)
      return this.#endsSession(link, body) ? this.#endWith(body) : link.refuseAsIdle();
    const isLogin = this.#opening.has(link);
    if (isLogin && !this.#reported.isEmpty) return;
    this.flags = frame.flags;
    this.#reported.take(link, frame);
    this.#reportedScn = frame.scn;
    if (this.#mayWrite || isLogin) this.#writtenScn = Math.max(this.#writtenScn, frame.scn);
    if (isLogin) return;
    this.sequence = frame.nextSequence;
    this.body(link, body);
  }

  body(link: ServerLink, bytes: Buffer): void {
    this.#copy?.push(bytes);
    if (this.#withheld !== undefined) return this.#withheld.push(bytes);
    const drained = this.#client.send(bytes);
    if (drained !== undefined) link.pauseUntil(drained);
  }

  closed(link: ServerLink, last: Buffer | null): void {
    if (last !== null && this.#endsSession(link, last)) {
      this.endReason = `the server ended the session with error ${errorNumberOf(last)}`;
      this.#client.end(last);
      return;
    }
    if (link !== this.#leader || this.#opening.has(link)) return;
    if (last !== null) return void this.watch.attach([this]);
    this.watch.suspect(link.member, null);
    if ((this.flags & frameFlag.bound) === 0) return;
    this.flags &= ~transactionFlags;
    this.#isTransactionLost = true;
  }

  /** The idle limit of a link says nothing about a client that has used the other one. */
  #endsSession(link: ServerLink, error: Buffer): boolean {
    return link === this.#reported.link || errorNumberOf(error) !== idleTimeoutNumber;
  }

  #newHold(): Hold {
    return newHold(this.login, this.#reported.isEmpty);
  }

  #takeResponse(): Buffer {
    const response = this.#response;
    this.#response = noBytes;
    return response;
  }

  /** An open transaction is lost with the link. A login that names a cluster stays there. */
  #leaveReplacedPrimary(): void {
    const link = this.#leader;
    if (link !== undefined && this.login.target.copy === null && this.watch.isReplaced(link.member))
      link.close('a failover replaced its site');
  }

  /** The present link, if the command belongs there. An open transaction finishes where it began. */
  #usableLeader(hold: Hold): ServerLink | undefined {
    const link = this.#leader;
    if (link === undefined || link.isClosed) return undefined;
    const isBound = (this.flags & frameFlag.bound) !== 0;
    return isBound || this.watch.leaderNow(hold)?.key === link.member.key ? link : undefined;
  }

  /** After a commit at `committedAt`, the client must not be told that its statement had no effect. */
  async #move(hold: Hold, committedAt: string | undefined): Promise<ServerLink | undefined> {
    try {
      return await this.#connect(hold, null);
    } catch (error) {
      throw committedAt === undefined ? error : this.#outcomeUnknown(committedAt, error);
    }
  }

  #outcomeUnknown(address: string, cause?: unknown): ObError {
    this.#options.counters.unknownOutcomes++;
    return new ObError('OBS_PROXY_OUTCOME_UNKNOWN', { address }, cause);
  }

  /** Awaits the leader and logs in. Returns undefined on failure (see `#response`) or if the client left. */
  async #connect(hold: Hold, schema: string | null): Promise<ServerLink | undefined> {
    while (!this.#client.closed) {
      const member = await this.watch.leader(this, hold);
      if (this.#client.closed) break;
      const previous = this.#leader;
      if (previous?.isClosed === false && previous.member.key === member.key) return previous;
      const { link, outcome } = await this.#openLeader(member, schema);
      if (outcome.kind === 'answered') return isSuccess(outcome) ? link : undefined;
      this.#failed(link, outcome, hold);
    }
    return undefined;
  }

  async #openLeader(member: Member, schema: string | null): Promise<{ link: ServerLink; outcome: Outcome }> {
    const previous = this.#leader;
    const link = new ServerLink(member, this);
    this.#leader = link;
    previous?.close('the session moved');
    // KILL finds only one connection of a session at each server. A running read keeps its link.
    if (this.#replica?.member.key === member.key && (this.#usesLeader || this.#client.idle))
      this.#replica.close('the replica has become the leader');
    const outcome = await this.#logIn(link, this.login.target.copy === null ? 'primary' : 'site', schema);
    if (previous !== undefined && isSuccess(outcome)) this.#options.counters.moves++;
    return { link, outcome };
  }

  /** Closes the link unless the login succeeds. */
  async #logIn(link: ServerLink, purpose: ClientClaim['purpose'], schema: string | null): Promise<Outcome> {
    const { user, capabilities, collation, client } = this.login;
    const wantsScn = this.#splitsReads && purpose !== 'replica';
    const login = { name: `${user}@${link.member.tenant}`, schema, capabilities, collation };
    const timer = this.#options.clock.after(loginTimeoutMs, () => link.close('the login timed out'));
    this.#opening.add(link);
    const isOpen = this.#statementBytesMax > 0; // The first login sets it.
    const outcome = await link.open(this.#options, login, {
      ...client,
      purpose,
      wantsScn,
      isOpen,
      resolves: true,
    });
    if (!isSuccess(outcome)) link.close('the login failed');
    this.#opening.delete(link);
    timer.cancel();
    return outcome;
  }

  #exchange(link: ServerLink, request: Command, bytes: Buffer, scnMin: number): Promise<Outcome> {
    this.#reported.sendTo(link, scnMin, this.#options.writer);
    if (request.statement !== undefined)
      this.statements.sendAhead(link, request.statement, request.binds === true, this.#options.writer);
    return link.exchange(bytes);
  }

  #failed(link: ServerLink, outcome: Exclude<Outcome, { kind: 'answered' }>, hold: Hold): void {
    hold.why = `${link.member.address}: ${outcome.why}`;
    if (!this.#client.closed)
      this.watch.suspect(link.member, outcome.kind === 'refused' ? outcome.leader : null);
    link.close(outcome.why);
  }

  /** Returns if the command may be sent again. */
  #recover(
    { kind, isProbe = false }: Classification,
    progress: Interruption['progress'],
    wasBound: boolean,
    address: string,
  ): void {
    const { counters } = this.#options;
    const recovery = recoveryOf({ kind, progress, wasBound, commitsAlone: commitsAlone(this.flags) });
    this.continuity.endTransaction();
    // The application may not see this error, so the next statement reports the loss again.
    this.#isTransactionLost = (kind === 'protocol' || isProbe) && wasBound;
    if (recovery === 'transaction-lost') {
      if (!this.#isTransactionLost) counters.lostTransactions++;
      throw new ObError('OBS_PROXY_TRANSACTION_LOST');
    }
    if (recovery === 'outcome-unknown') throw this.#outcomeUnknown(address);
  }

  #isForReplica({ classification, statement }: Command): boolean {
    if (!classification.isPlainSelect || this.#isOpenForClient) return false;
    if (statement !== undefined && statement.longData?.length !== 0) return false;
    const isSplit =
      this.#splitsReads && this.#options.settings.splitReads && (this.flags & frameFlag.autocommit) !== 0;
    if (!this.#isWeak(classification) && (!isSplit || this.#writtenScn === unknownScn)) return false;
    // Only the leader can tell that a lock is lost, and has what its previous holder wrote.
    return !this.#reported.holdsLocks;
  }

  #isWeak({ hasWeakHint }: Classification): boolean {
    return hasWeakHint || (this.flags & frameFlag.weakReads) !== 0;
  }

  /** False: the leader must serve the read. */
  async #readOnReplica(request: Command): Promise<boolean> {
    const isWeak = this.#isWeak(request.classification);
    if (!(await this.watch.knowsLag(this, isWeak))) return false;
    const isChosen = this.#replica?.isClosed === false && this.#replicaRouting === this.watch.routing;
    const link = isChosen ? this.#replica : await this.#connectReplica();
    if (link === undefined || link.isClosed) return false;
    const outcome = await this.#exchange(link, request, request.bytes, isWeak ? 0 : this.#writtenScn);
    this.#takeResponse();
    if (outcome.kind === 'answered') this.#options.counters.replicaReads++;
    else if (outcome.kind === 'closed' && (outcome.isInBody || outcome.isPartial)) this.#abort(outcome.why);
    else if (outcome.kind === 'closed' && this.watch.ranLong(link.member))
      throw new ObError('OBS_PROXY_NOT_RESENT', { address: link.member.address });
    else {
      // The replica may have noted an error, or not have seen the parameter types.
      link.state = null;
      if (request.statement !== undefined) link.statements.set(request.statement.id, noBytes);
    }
    return outcome.kind === 'answered';
  }

  async #connectReplica(): Promise<ServerLink | undefined> {
    const { clock, random, settings } = this.#options;
    if (clock.now() < this.#replicaRetryAt) return undefined;
    const current = this.#replica?.isClosed === false ? this.#replica.member.key : undefined;
    this.#replicaRouting = this.watch.routing;
    const member = chooseReader(this.watch.routing, this.login.target, settings, current, random.fraction());
    if (member?.key === current) return this.#replica;
    this.#replica?.close('another replica is preferred');
    if (member === null) return undefined;
    const link = new ServerLink(member, this);
    this.#replica = link;
    if (isSuccess(await this.#logIn(link, 'replica', null))) return link;
    this.#replicaRetryAt = clock.now() + replicaRetryMs;
    return undefined;
  }

  /** Ends the client's connection with a server's error packet. */
  #endWith(packet: Buffer): void {
    if (packet.length > 3) packet[3] = this.sequence;
    this.error = errorNumberOf(packet);
    this.endReason = `the server ended the session with error ${this.error}`;
    this.#client.end(packet);
  }

  #abort(why: string): void {
    this.error = unknownErrorNumber;
    this.endReason = `the server was lost during a response: ${why}`.slice(0, 300);
    this.#client.destroy();
  }
}
