/**
 * Driver of `notify-core.ts`. It looks at the site and posts in two loops of its own, so nothing waits for
 * the receiver. Must never log or report the URL, which is a secret.
 */
import type { LimitWarning } from '../../api/status/limit-warnings.ts';
import { isSurvivable, messageOf } from '../../base/errors.ts';
import { within } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { lookMs, lookMsMax } from './limits.ts';
import type { SiteLook } from './message.ts';
import { NotifyCore } from './notify-core.ts';

/** `why` has no part of the URL. `isFinal`: the receiver would refuse the same message again. */
export interface PostFailure {
  readonly why: string;
  readonly isFinal: boolean;
}

export interface NotifierPorts extends ServicePorts {
  readonly site: string;
  /** Asked each time, because the key is reloadable. */
  readonly url: () => string | null;
  /** Whether this server speaks for the site. */
  readonly isReporter: () => boolean;
  readonly look: () => Promise<SiteLook>;
  /** Ends within a time limit, and never rejects. Resolves with null if the message was delivered. */
  readonly post: (url: string, body: string, stop: AbortSignal) => Promise<PostFailure | null>;
}

export class Notifier {
  readonly #ports: NotifierPorts;
  readonly #looks: Periodic;
  readonly #posts: Periodic;
  readonly #stop = new AbortController();
  #core: NotifyCore;
  /** The URL that the core's messages are for. */
  #url: string | null = null;
  #looking: Promise<SiteLook> | null = null;
  #isPosting = false;
  #failure: string | null = null;

  constructor(ports: NotifierPorts) {
    const { clock, site, onFatal } = ports;
    this.#ports = ports;
    this.#core = new NotifyCore(site);
    this.#posts = new Periodic(clock, null, () => this.#post(), onFatal);
    this.#looks = new Periodic(clock, null, () => this.#look(), onFatal);
    this.#looks.wake();
  }

  get warnings(): LimitWarning[] {
    if (this.#failure === null) return [];
    const problem = `Messages to notify.url are not delivered: ${this.#failure}`;
    return [{ problem, nextStep: 'Check the receiver and that key.', isUrgent: false }];
  }

  stop(): void {
    this.#looks.stop();
    this.#posts.stop();
    this.#stop.abort();
  }

  async #look(): Promise<number> {
    const { url, isReporter, site, clock } = this.#ports;
    if (url() !== this.#url) {
      // A new receiver is told the present state at once.
      this.#url = url();
      this.#core = new NotifyCore(site);
      this.#failure = null;
      this.#isPosting = false;
    }
    if (this.#url === null || !isReporter()) {
      this.#core.lookedAway();
      return lookMs(0);
    }
    const look = await this.#boundedLook();
    const pauseMs = this.#core.looked(look, clock.now());
    if (!this.#isPosting && this.#core.next !== undefined) this.#posts.wake();
    return pauseMs;
  }

  /** A server that cannot read the status says so, because its heartbeat would suggest that all is well. */
  async #boundedLook(): Promise<SiteLook> {
    const { clock, look, logger } = this.#ports;
    this.#looking ??= look().finally(() => {
      this.#looking = null;
    });
    let why = 'there is no response';
    try {
      const found = await within(clock, lookMsMax, this.#looking);
      if (found !== undefined) return found;
    } catch (error) {
      // A monitoring error must not stop the server.
      if (!isSurvivable(error) && !this.#stop.signal.aborted)
        logger.error({ error: String(error) }, 'cannot read the status for a notification');
      why = messageOf(error);
    }
    const cause = {
      code: 'other',
      severity: 'critical',
      problem: `The status of this site cannot be read: ${why}`,
      since: null,
      tenants: 0,
      service: null,
      risk: null,
      nextStep: 'Run obstandby status.',
    } as const;
    return { time: clock.wall(), causes: [cause], tenants: null, autoFailover: null };
  }

  async #post(): Promise<number | null> {
    const { post, logger } = this.#ports;
    const [core, url] = [this.#core, this.#url];
    const message = core.next;
    this.#isPosting = message !== undefined;
    if (message === undefined || url === null) return null;
    const failure = await post(url, JSON.stringify(message), this.#stop.signal);
    if (this.#stop.signal.aborted || core !== this.#core) return 0;
    if (failure === null && this.#failure !== null) logger.info({}, 'notify.url accepts messages again');
    if (failure !== null && failure.why !== this.#failure)
      logger.warn({ why: failure.why }, 'cannot post to notify.url');
    this.#failure = failure?.why ?? null;
    if (failure === null) return core.posted(message, 'delivered');
    return core.posted(message, failure.isFinal ? 'refused' : 'failed');
  }
}
