/**
 * Enables automatic failover for a site that was invited with it. That is possible only once the site has
 * joined, and has shown that it shares the archive, so it is retried with each comparison of the sites.
 */
import {
  archiveAsObserver,
  type EnableAutoFailover,
  enableAutoFailoverInput,
} from '../../../api/site/auto-failover-types.ts';
import type { SiteFinding } from '../../../api/site/site-types.ts';
import { BackgroundWork } from '../../../platform/background-work.ts';
import type { ServicePorts } from '../../../platform/service-ports.ts';
import { invitedStandbyTimeoutMs } from '../limits.ts';
import type { Pairing, SiteStore } from '../site-store.ts';

/** What such an invitation adds to its pairing. `revision` is the time in microseconds. */
export const withAutoFailover = (revision: number): Pick<Pairing, 'protection' | 'awaitsEnrolment'> => ({
  protection: {
    mode: 'maximum-availability',
    maxLagMs: null,
    timeoutMs: invitedStandbyTimeoutMs,
    provisionalReads: false,
    revision,
  },
  awaitsEnrolment: true,
});

function withoutEnrolment(pairing: Pairing): Pairing {
  const { awaitsEnrolment: _, ...rest } = pairing;
  return rest;
}

export const cancelInvitedEnrolment = (store: SiteStore): Promise<void> =>
  store.update(({ pairings }) => ({ pairings: pairings.map(withoutEnrolment) }));

interface InvitedEnrolmentOptions extends ServicePorts {
  readonly store: SiteStore;
  /** Must leave an enrolment that an operator has made meanwhile, at either site. */
  readonly enable: (request: EnableAutoFailover) => Promise<void>;
}

export class InvitedEnrolment {
  readonly #options: InvitedEnrolmentOptions;
  readonly #work: BackgroundWork;

  constructor(options: InvitedEnrolmentOptions) {
    this.#options = options;
    this.#work = new BackgroundWork(options, { subject: 'automatic failover', what: 'enable it' });
  }

  get #pairing(): Pairing | undefined {
    return this.#options.store.state.pairings.find(({ awaitsEnrolment }) => awaitsEnrolment);
  }

  get findings(): SiteFinding[] {
    const site = this.#pairing?.site;
    if (site === undefined) return [];
    const error = this.#work.failures.get('')?.error;
    return [
      {
        subject: 'automatic failover',
        problem: `it is not enabled with ${site} yet${error === undefined ? '' : `: ${error.message}`}`,
        nextStep:
          `The server keeps trying. To give it up, run obstandby auto-failover disable. ${error?.hint ?? ''}`.trim(),
      },
    ];
  }

  /** Starts an attempt if one is owed. */
  pursue(): void {
    const { store, enable, onFatal } = this.#options;
    const pairing = this.#pairing;
    if (pairing?.id === undefined || !this.#work.isDue('')) return;
    const { observer } = store.state;
    const defaults = {
      observer: observer?.address ?? archiveAsObserver,
      secret: observer?.secret,
      others: 'leave',
      reinstates: true,
    };
    const settings = pairing.awaitsEnrolment === true ? defaults : pairing.awaitsEnrolment;
    const request = enableAutoFailoverInput.parse({ ...settings, site: pairing.site });
    this.#work.attempt(() => enable(request).then(() => cancelInvitedEnrolment(store))).catch(onFatal);
  }
}
