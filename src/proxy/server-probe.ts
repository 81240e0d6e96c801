/**
 * Probes one server for all watched tenants that have a replica on it. Each server has its own connection and
 * deadline, so a hung server delays no other. Probes continue while a server is blocklisted: no client's
 * request is spent on re-admission.
 */
import { z } from 'zod';
import { isObError } from '../base/errors.ts';
import type { Member, Observation } from '../client/routing.ts';
import { proxyCommand, replicaReportSchema } from '../mysql/proxy-frames.ts';
import { decodeJson } from '../mysql/proxy-login.ts';
import { type Clock, sleep } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import { hungReconnectTimeouts, probedUnopenedMax, probeGapMs, probeGapMsPerTenant } from './limits.ts';
import { type LinkOptions, type LinkOwner, ServerLink } from './server-link.ts';
import type { ProxySettings } from './settings.ts';

export interface ProbeOptions extends LinkOptions {
  readonly settings: ProxySettings;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** `why` explains `dead` and `hung`. */
export type ProbeListener = (observation: Observation, why: string) => void;

const reportsSchema = z.array(replicaReportSchema);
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
  #allDueAt = 0;
  #link: ServerLink | undefined;
  #response: Buffer[] = [];
  #failure: 'dead' | 'hung' | null = null;
  #wake = Promise.withResolvers<void>();
  #isStopped = false;

  /** `member`: any replica on the server. */
  constructor(options: ProbeOptions, member: Member) {
    this.#options = options;
    this.#member = member;
    void this.#run();
  }

  listen(tenant: string, listener: ProbeListener): void {
    this.#listeners.set(listener, tenant);
    this.hurry(listener);
  }

  /** Returns true if this was the last listener; the probe has stopped then. */
  unlisten(listener: ProbeListener): boolean {
    this.#listeners.delete(listener);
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
    this.#wake.resolve();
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

  async #run(): Promise<void> {
    const { clock, settings } = this.#options;
    await this.#wake.promise;
    while (!this.#isStopped) {
      this.#wake = Promise.withResolvers();
      const isForAll = this.#failure !== null || clock.now() >= this.#allDueAt;
      const isDue = (listener: ProbeListener): boolean => isForAll || this.#hurried.has(listener);
      const postponed = new Set([...this.#unopened].filter(isDue).slice(probedUnopenedMax));
      const asked = [...this.#listeners].filter(([listener]) => isDue(listener) && !postponed.has(listener));
      this.#hurried.clear();
      if (isForAll) this.#allDueAt = Number.POSITIVE_INFINITY;
      const timers = [
        clock.after(settings.probeTimeoutMs, () => this.#failed('hung', 'the server does not respond')),
        clock.after(settings.probeTimeoutMs * hungReconnectTimeouts, () => this.#link?.close('timed out')),
      ];
      const why = await this.#probe(asked);
      for (const timer of timers) timer.cancel();
      if (why !== null) {
        this.#link?.close(why);
        // Connections to a hung server may still be open, so it stays hung until it responds.
        this.#failed(this.#failure ?? 'dead', why);
      }
      this.#allDueAt = Math.min(this.#allDueAt, clock.now() + settings.probeIntervalMs);
      const interval = clock.after(Math.max(0, this.#allDueAt - clock.now()), () => this.hurry());
      const gapMs = Math.max(probeGapMs, isForAll ? 0 : asked.length * probeGapMsPerTenant);
      await Promise.all([sleep(clock, Math.min(gapMs, settings.probeIntervalMs)), this.#wake.promise]);
      interval.cancel();
    }
  }

  /** Returns why it failed, or null. */
  async #probe(asked: readonly (readonly [ProbeListener, string])[]): Promise<string | null> {
    if (this.#link?.isClosed !== false) {
      this.#link = new ServerLink(this.#member, this);
      const opened = await this.#link.open(this.#options, probeLogin, { purpose: 'probe' });
      if (opened.kind !== 'answered') return opened.why;
      if (this.#link.isClosed) return 'the server closed the connection';
    }
    const names = JSON.stringify(asked.map(([, tenant]) => tenant));
    const request = this.#options.writer.start(0).begin().u8(proxyCommand.probe).text(names).end().take();
    const outcome = await this.#link.exchange(request);
    if (outcome.kind !== 'answered') return outcome.why;
    let reports: z.infer<typeof reportsSchema>;
    try {
      reports = decodeJson(reportsSchema, Buffer.concat(this.#response), 'probe response');
    } catch (error) {
      if (!isObError(error)) throw error;
      return error.message;
    }
    if (this.#failure !== null)
      this.#options.logger.info({ server: this.#member.address }, 'server re-admitted');
    if (this.#failure !== null && asked.length < this.#listeners.size) this.hurry();
    this.#failure = null;
    for (const [index, [listener]] of asked.entries()) {
      if (!this.#listeners.has(listener)) continue;
      this.#unopened.delete(listener);
      if (reports[index]?.identity === null) this.#unopened.add(listener);
      listener(reports[index] ?? 'dead', '');
    }
    return null;
  }

  #failed(failure: 'dead' | 'hung', why: string): void {
    if (this.#isStopped) return;
    if (failure !== this.#failure)
      this.#options.logger.warn({ server: this.#member.address, reason: failure, why }, 'server blocklisted');
    this.#failure = failure;
    this.#unopened.clear();
    for (const listener of this.#listeners.keys()) listener(failure, why);
  }
}
