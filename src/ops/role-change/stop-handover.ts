/**
 * A site's only server hands its primaries over before it stops. The other site of its automatic failover
 * runs an ordinary site switchover, for as long as this server keeps asking for it. What is left keeps its
 * promise, and fails over as after a crash.
 *
 * Must never take a tenant for a server that is stopping too, or leave while a switchover that could finish
 * is running: not every sealed tenant can fail over (W43).
 */
import { z } from 'zod';
import type { RoleChangeOutcome } from '../../api/site/site-types.ts';
import { outcomeSummary } from '../../api/tenant-batch.ts';
import { isSurvivable, type ObError } from '../../base/errors.ts';
import { isSilence } from '../../base/silence.ts';
import { sleep, within } from '../../platform/clock.ts';
import type { Random } from '../../platform/random.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { parseBody } from '../../rpc/node-body.ts';

/** Tenants begin to switch over for this long. Those that have begun then get some more time. */
const startingMs = 60_000;
const finishingMs = 5_000;
/** How long the other site holds a request, and the pause after a failure. */
const pollMs = 250;
/** Either side gives up if it has not heard the other for this long. */
const quietMs = 5_000;

export const handoverPoll = z.object({
  /** The same in all requests of one stop. */
  id: z.string().max(64),
  /** False asks only to finish the switchovers that have begun. */
  mayStart: z.boolean(),
});
type HandoverPoll = z.output<typeof handoverPoll>;

const handoverState = z.object({
  /** `stopping`: this site is being stopped too. */
  state: z.enum(['running', 'ended', 'stopping']),
  detail: z.string().max(4096),
});
type HandoverState = z.output<typeof handoverState>;

export interface StopHandoverOptions extends ServicePorts {
  readonly random: Random;
  /** Switches the other site's primaries over to this one, and starts no more once `isOver` holds. */
  readonly switchOver: (isOver: () => boolean) => Promise<readonly RoleChangeOutcome[]>;
}

/** The switchover that this site runs for the other one. */
interface Run {
  readonly id: string;
  askedAt: number;
  isOver: boolean;
  ended: Promise<string>;
}

const running: HandoverState = { state: 'running', detail: '' };
const stopping: HandoverState = { state: 'stopping', detail: 'the other site is stopping too' };

export class StopHandover {
  readonly #options: StopHandoverOptions;
  #run: Run | null = null;
  #isStopping = false;

  constructor(options: StopHandoverOptions) {
    this.#options = options;
  }

  /**
   * Has the other site take this one's primaries, in a bounded time. `isHurried` ends that early.
   * The state is `running` if it is unknown what that site has done.
   */
  async give(
    ask: (poll: HandoverPoll, timeoutMs: number) => Promise<unknown>,
    isHurried: () => boolean,
  ): Promise<HandoverState> {
    const { clock, random } = this.#options;
    const [id, began] = [random.uuid(), clock.now()];
    let deadline = began + startingMs + finishingMs;
    let heardAt: number | null = null;
    this.#isStopping = true;
    if (this.#run !== null) await within(clock, finishingMs, this.#run.ended);
    const askedSince = clock.now();
    for (;;) {
      if (isHurried()) deadline = Math.min(deadline, clock.now() + finishingMs);
      const leftMs = Math.min(deadline, (heardAt ?? askedSince) + quietMs) - clock.now();
      if (leftMs <= 0) return { state: 'running', detail: 'the other site has not finished in time' };
      try {
        const poll = { id, mayStart: deadline - clock.now() > finishingMs };
        const response = await within(clock, leftMs, ask(poll, quietMs));
        if (response === undefined) continue;
        const told = parseBody(handoverState, response);
        if (told.state !== 'running') return told;
        heardAt = clock.now();
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        if (heardAt === null && takesNothing(error)) return { state: 'running', detail: error.message };
        await sleep(clock, pollMs);
      }
    }
  }

  /** Serves the other site's `give`. */
  async take({ id, mayStart }: HandoverPoll): Promise<HandoverState> {
    const { clock } = this.#options;
    if (this.#isStopping && this.#run?.id !== id) return stopping;
    const run = this.#run?.id === id ? this.#run : this.#begin(id);
    run.askedAt = clock.now();
    run.isOver ||= !mayStart;
    const detail = await within(clock, pollMs, run.ended);
    if (detail === undefined) return running;
    return this.#isStopping ? stopping : { state: 'ended', detail };
  }

  #begin(id: string): Run {
    const { clock, onFatal } = this.#options;
    const run: Run = { id, askedAt: clock.now(), isOver: false, ended: Promise.resolve('') };
    const isOver = (): boolean => (run.isOver ||= this.#isStopping || clock.now() - run.askedAt > quietMs);
    run.ended = this.#switchOver(isOver);
    run.ended.catch(onFatal);
    this.#run = run;
    return run;
  }

  async #switchOver(isOver: () => boolean): Promise<string> {
    const { clock, switchOver } = this.#options;
    for (; !isOver(); await sleep(clock, pollMs)) {
      try {
        return summaryOf(await switchOver(isOver));
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        if (error.code === 'OBS_SITE_NO_MATCH') return summaryOf([]);
        // An operator's command may be running, or the root service may be starting.
        if (error.code !== 'OBS_SITE_BUSY' && error.kind !== 'not-leader') return error.message;
      }
    }
    return 'no switchover could begin in time';
  }
}

/** The other site is away, or refuses the request. Until 0.10: a site of 0.8.0 does not know it. */
const takesNothing = (error: ObError): boolean => isSilence(error) || error.code === 'OBS_PEER_BAD_REQUEST';

function summaryOf(outcomes: readonly RoleChangeOutcome[]): string {
  const left = outcomes.find(({ state }) => state === 'failed' || state === 'incomplete');
  const counts = outcomeSummary(outcomes) || 'no tenant to switch over';
  return (left === undefined ? counts : `${counts}; ${left.tenant}: ${left.detail}`).slice(0, 1_000);
}
