/**
 * Probes one server for all watched tenants that have a replica on it. Each server has its own connection and
 * deadline, so a hung server delays no other. Probes continue while a server is blocklisted: no client's
 * request is spent on re-admission.
 *
 * A probe names only the tenants that need a report. The server adds those whose state has changed, so an
 * idle tenant costs no message. While a request waits for a leader, the server holds a further probe between
 * two regular ones, and responds as soon as a tenant changes.
 */
import { isObError } from '../base/errors.ts';
import type { Member, Observation } from '../client/routing.ts';
import { probedLoginsMax } from '../mysql/limits.ts';
import { proxyCommand, type WatchProbe, watchResponseSchema } from '../mysql/proxy-frames.ts';
import { decodeJson, type EarlyCheck } from '../mysql/proxy-login.ts';
import { type Clock, sleep, type Timer } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import { hungReconnectTimeouts, probedUnopenedMax, probeGapMs, probeHoldMs, probePollMs } from './limits.ts';
import { type LinkOptions, type LinkOwner, ServerLink } from './server-link.ts';
import type { ProxySettings } from './settings.ts';

export interface ProbeOptions extends LinkOptions {
  readonly settings: ProxySettings;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface ProbeListener {
  /** `why` explains `dead` and `hung`. */
  observe(observation: Observation, why: string): void;
  /** True if the tenant is in demand or needs a current SCN. Otherwise it may be told of changes only. */
  needsReport(): boolean;
  /** True if a probe should not wake this replica. */
  isSpared(): boolean;
  /** True if a request waits for a leader, so that a change must be reported at once. */
  isAwaited(): boolean;
}

type Due = Pick<WatchProbe, 'ask' | 'spare'>;
type Request = Due & Pick<WatchProbe, 'wantsChanges' | 'hold'>;

/** A server's response to an early check. `status` is null if the login must wait. */
interface CheckedLogin {
  readonly status: number | null;
  readonly statementBytesMax: number;
}

interface WaitingLogin {
  readonly check: EarlyCheck;
  readonly settle: (result: CheckedLogin | undefined) => void;
}

interface Response {
  readonly reports: ReadonlyMap<string, Observation>;
  readonly statuses: readonly (number | null)[];
  readonly holds: boolean;
}

const probeLogin = { name: '', schema: null, capabilities: 0 };

export class ServerProbe implements LinkOwner {
  readonly #options: ProbeOptions;
  readonly #member: Member;
  /** Maps each listener to its tenant's name at this server. */
  readonly #listeners = new Map<ProbeListener, string>();
  /** The next probe asks only for these, unless one for all tenants is due. */
  readonly #hurried = new Set<ProbeListener>();
  /** The listeners whose replicas were not open, in the order of their last reports. */
  readonly #unopened = new Set<ProbeListener>();
  /** The listeners that have had a report over this link, and no failure since. */
  readonly #informed = new Set<ProbeListener>();
  /** The tenants that have lost a listener since the last probe. */
  readonly #left = new Set<string>();
  /** One for each login that waits for the next probe, even if its client has left meanwhile. */
  readonly #logins: WaitingLogin[] = [];
  #allDueAt = 0;
  /** When the tenants that requests wait for were last named. */
  #awaitedAskedAt = 0;
  #link: ServerLink | undefined;
  #response: Buffer[] = [];
  #failure: 'dead' | 'hung' | null = null;
  /** The server at the other end of the link holds probes. */
  #holds = false;
  /** The last response had a report. */
  #hadNews = false;
  /** Set when there is reason for a probe that is not held. */
  #isDue = false;
  #onDue: (() => void) | undefined;
  #isStopped = false;

  /** `member`: any replica on the server. */
  constructor(options: ProbeOptions, member: Member) {
    this.#options = options;
    this.#member = member;
    void this.#run();
  }

  /** The server was dead or hung at its last probe. */
  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  listen(tenant: string, listener: ProbeListener): void {
    this.#listeners.set(listener, tenant);
    this.hurry(listener);
  }

  /** Returns true if this was the last listener; the probe has stopped then. */
  unlisten(listener: ProbeListener): boolean {
    const tenant = this.#listeners.get(listener);
    if (tenant !== undefined) this.#left.add(tenant);
    this.#listeners.delete(listener);
    this.#informed.delete(listener);
    this.#unopened.delete(listener);
    if (this.#listeners.size > 0) return false;
    this.#isStopped = true;
    this.#link?.close('the probe stopped');
    this.hurry();
    return true;
  }

  /** Sends the next probe, for one listener or for all, without waiting for the interval. */
  hurry(listener?: ProbeListener): void {
    if (listener === undefined) this.#allDueAt = 0;
    else this.#hurried.add(listener);
    this.#wake();
  }

  /**
   * Has a password checked in the next probe. A busy server accepts only one connection in each turn of its
   * event loop, so a connection for each check would make a crowd time out. Resolves with undefined if the
   * probe fails.
   */
  checkLogin(check: EarlyCheck): Promise<CheckedLogin | undefined> {
    if (this.#isStopped) return Promise.resolve(undefined);
    this.#wake();
    return new Promise(settle => this.#logins.push({ check, settle }));
  }

  frame(_link: ServerLink, _frame: unknown, body: Buffer): void {
    this.#response = [body];
  }

  body(_link: ServerLink, bytes: Buffer): void {
    this.#response.push(bytes);
  }

  closed(): void {
    this.hurry();
  }

  #wake(): void {
    this.#isDue = true;
    this.#onDue?.();
    this.#onDue = undefined;
  }

  async #untilDue(): Promise<void> {
    if (this.#isDue) return;
    await new Promise<void>(resolve => {
      this.#onDue = resolve;
    });
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    await this.#untilDue();
    while (!this.#isStopped) {
      this.#isDue = false;
      const isForAll = this.hasFailed || clock.now() >= this.#allDueAt;
      if (isForAll) [this.#allDueAt, this.#awaitedAskedAt] = [Number.POSITIVE_INFINITY, clock.now()];
      const timers = this.#beginDeadlines();
      let why = await this.#connect();
      const due = this.#takeDue(isForAll);
      const logins = this.#logins.splice(0, probedLoginsMax);
      if (this.#logins.length > 0) this.#wake();
      const hold = this.#holds ? undefined : 'offer';
      why ??= await this.#probe({ ...due, wantsChanges: isForAll, hold }, logins);
      for (const { settle } of logins) settle(undefined);
      this.#end(timers, why);
      await this.#rest();
    }
    for (const { settle } of this.#logins.splice(0)) settle(undefined);
  }

  get #isAwaited(): boolean {
    return this.#listeners.keys().some(listener => listener.isAwaited());
  }

  /** Resolves when the next probe is due. Until then, it follows the changes that requests wait for. */
  async #rest(): Promise<void> {
    const { clock, settings } = this.#options;
    const pause = (ms: number): Promise<void> => sleep(clock, Math.min(ms, settings.probeIntervalMs));
    const after = (at: number, run: () => void): Timer => clock.after(Math.max(0, at - clock.now()), run);
    this.#allDueAt = Math.min(this.#allDueAt, clock.now() + settings.probeIntervalMs);
    const timers = [after(this.#allDueAt, () => this.hurry())];
    // Until 0.10: a server of 0.8.0 holds no probe, and is polled.
    const gapMs = this.#holds && !this.hasFailed ? probeHoldMs : probePollMs;
    const awaitedDueAt = this.#awaitedAskedAt + gapMs;
    // A probe for all tenants names the awaited ones too.
    if (this.#isAwaited && awaitedDueAt + probeGapMs < this.#allDueAt)
      timers.push(after(awaitedDueAt, () => this.#hurryAwaited()));
    await pause(this.hasFailed ? probePollMs : probeGapMs);
    while (!this.#isDue && this.#holds && !this.hasFailed && this.#isAwaited) {
      await this.#hold();
      if (this.#hadNews && !this.#isDue) await pause(probeGapMs);
      else await Promise.race([pause(probePollMs), this.#untilDue()]);
    }
    await this.#untilDue();
    for (const timer of timers) timer.cancel();
  }

  #hurryAwaited(): void {
    this.#awaitedAskedAt = this.#options.clock.now();
    for (const listener of this.#listeners.keys()) {
      if (!listener.isAwaited()) continue;
      if (!listener.isSpared()) this.#hurried.add(listener);
      this.#wake();
    }
  }

  /** The deadlines count from the release, which comes with the next regular probe at the latest. */
  async #hold(): Promise<void> {
    let timers: readonly Timer[] = [];
    this.#onDue = () => {
      timers = this.#beginDeadlines();
      this.#link?.send(this.#options.writer.start(0).begin().u8(proxyCommand.release).end().take());
    };
    const why = await this.#probe({ ask: [], wantsChanges: false, hold: 'now' });
    this.#onDue = undefined;
    this.#end(timers, why);
    if (why !== null) this.hurry();
  }

  #beginDeadlines(): readonly Timer[] {
    const { clock, settings } = this.#options;
    return [
      clock.after(settings.probeTimeoutMs, () => this.#failed('hung', 'the server does not respond')),
      clock.after(settings.probeTimeoutMs * hungReconnectTimeouts, () => this.#link?.close('timed out')),
    ];
  }

  /** `why`: why the probe failed, if it did. */
  #end(deadlines: readonly Timer[], why: string | null): void {
    for (const timer of deadlines) timer.cancel();
    if (why === null) return;
    this.#link?.close(why);
    // Connections to a hung server may still be open, so it stays hung until it responds.
    this.#failed(this.#failure ?? 'dead', why);
  }

  /** Returns why it failed, or null. */
  async #connect(): Promise<string | null> {
    if (this.#link?.isClosed === false) return null;
    this.#link = new ServerLink(this.#member, this);
    this.#holds = false;
    this.#informed.clear();
    this.#left.clear();
    const opened = await this.#link.open(this.#options, probeLogin, { purpose: 'probe' });
    return opened.kind === 'answered' ? null : opened.why;
  }

  /** Returns the tenants that the next probe asks for. */
  #takeDue(isForAll: boolean): Due {
    const isCovered = (listener: ProbeListener): boolean =>
      this.#informed.has(listener) && !listener.needsReport();
    const isDue = (listener: ProbeListener): boolean =>
      this.#hurried.has(listener) || (isForAll && !isCovered(listener));
    const postponed = new Set([...this.#unopened].filter(isDue).slice(probedUnopenedMax));
    const asked = [...this.#listeners].filter(([listener]) => isDue(listener) && !postponed.has(listener));
    this.#hurried.clear();
    for (const listener of postponed) this.#informed.delete(listener);
    return {
      ask: asked.map(([, tenant]) => tenant),
      spare: asked.flatMap(([listener, tenant]) => (listener.isSpared() ? tenant : [])),
    };
  }

  /** Returns why it failed, or null. */
  async #probe(request: Request, logins: readonly WaitingLogin[] = []): Promise<string | null> {
    if (this.#link?.isClosed !== false) return 'the server closed the connection';
    const { statementBytesMax } = this.#link;
    const outcome = await this.#link.exchange(this.#encode(request, logins));
    if (outcome.kind !== 'answered') return outcome.why;
    let response: Response;
    try {
      response = this.#decode();
    } catch (error) {
      if (!isObError(error)) throw error;
      return error.message;
    }
    const { reports, statuses, holds } = response;
    this.#holds ||= holds;
    this.#hadNews = reports.size > 0;
    for (const [index, status] of statuses.entries()) logins[index]?.settle({ status, statementBytesMax });
    if (this.#failure !== null)
      this.#options.logger.info({ server: this.#member.address }, 'server re-admitted');
    if (this.#failure !== null && request.ask.length < this.#listeners.size) this.hurry();
    this.#failure = null;
    for (const [listener, tenant] of reports.size > 0 ? [...this.#listeners] : []) {
      const report = reports.get(tenant);
      if (report === undefined || !this.#listeners.has(listener)) continue;
      this.#informed.add(listener);
      this.#unopened.delete(listener);
      if (typeof report === 'object' && report.identity === null) this.#unopened.add(listener);
      listener.observe(report, '');
    }
    return null;
  }

  #encode(request: Request, logins: readonly WaitingLogin[]): Buffer {
    const { settings, writer } = this.#options;
    // A dropped tenant and its successor may share a name.
    if (this.#left.size > 0) for (const tenant of this.#listeners.values()) this.#left.delete(tenant);
    const forget = [...this.#left];
    this.#left.clear();
    const probe: WatchProbe = {
      ...request,
      forget,
      stalledMsMax: settings.probeTimeoutMs,
      ...(logins.length > 0 && { logins: logins.map(({ check }) => check) }),
    };
    return writer.start(0).begin().u8(proxyCommand.watch).text(JSON.stringify(probe)).end().take();
  }

  /** The reports are by tenant name. Throws OBS_SQL_MALFORMED_PACKET. */
  #decode(): Response {
    const body = Buffer.concat(this.#response);
    const response = decodeJson(watchResponseSchema, body, 'probe response');
    return { ...response, reports: new Map(response.reports) };
  }

  #failed(failure: 'dead' | 'hung', why: string): void {
    if (this.#isStopped) return;
    if (failure !== this.#failure)
      this.#options.logger.warn({ server: this.#member.address, reason: failure, why }, 'server blocklisted');
    this.#failure = failure;
    this.#unopened.clear();
    this.#informed.clear();
    for (const listener of this.#listeners.keys()) listener.observe(failure, why);
  }
}
