/**
 * The life cycle of a server's services. Each runs on every server, and may have a part that runs only while
 * that server leads the root service.
 */
import type { SiteFinding } from '../../api/site/site-types.ts';
import type { RootTerm } from '../../replica/sys-tenant.ts';

/** Ends a service's part in a term. The tables of the sys tenant stay open until it resolves. */
export type StepDown = () => Promise<void>;

export interface Service {
  /** Starts its part of the root service. If that fails, it must leave nothing running. */
  lead?(term: RootTerm): StepDown | Promise<StepDown>;
  /** Stops its background work at a shutdown, before the replicas close. */
  stop?(): void | Promise<unknown>;
  /** What needs an operator. Only the leader of the root service is asked. */
  findings?(): readonly SiteFinding[];
}

export class Services implements Required<Service> {
  readonly #services: readonly Service[];

  /** They begin to lead in this order, so each can rely on those before it. */
  constructor(services: readonly Service[]) {
    this.#services = services;
  }

  async lead(term: RootTerm): Promise<StepDown> {
    const leading: StepDown[] = [];
    const stepDown = async (): Promise<void> => void (await Promise.all(leading.map(each => each())));
    try {
      for (const service of this.#services) if (service.lead) leading.push(await service.lead(term));
      return stepDown;
    } catch (error) {
      await stepDown();
      throw error;
    }
  }

  /** Tells all at once, so that none starts new work while another is still finishing. */
  async stop(): Promise<void> {
    await Promise.all(this.#services.map(async service => service.stop?.()));
  }

  findings(): readonly SiteFinding[] {
    return this.#services.flatMap(service => service.findings?.() ?? []);
  }
}
