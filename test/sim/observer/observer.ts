/** The observer's process: the real core of each enrolment, and a model of its journal. */
import {
  newObserverState,
  ObserverCore,
  type ObserverState,
} from '../../../src/role/observer/observer-core.ts';
import type { Answer, Enrolment, Renewal, Waiver } from '../../../src/role/observer/protocol.ts';
import { Journal, Machine, Process, type Sim } from './machines.ts';

export class ModelObserver {
  readonly machine = new Machine('observer', 'observer');
  /** By enrolment. */
  readonly stored = new Map<string, { state: ObserverState; readonly waivers: Waiver[] }>();
  process: Process;
  readonly #sim: Sim;
  readonly #cores = new Map<string, ObserverCore>();
  #journal: Journal;

  constructor(sim: Sim) {
    this.#sim = sim;
    this.process = new Process(sim, this.machine);
    this.#journal = new Journal(sim, this.process);
  }

  crash(): void {
    this.process.crash();
    this.#journal.close();
  }

  start(): void {
    if (this.process.isAlive) return;
    this.process = new Process(this.#sim, this.machine);
    this.#journal = new Journal(this.#sim, this.process);
    this.#cores.clear();
    for (const [id, { state, waivers }] of this.stored)
      this.#cores.set(id, new ObserverCore(state, waivers, this.process.clock.now()));
  }

  register(enrolment: Enrolment): Promise<void> {
    if (!this.#cores.has(enrolment.id)) {
      const state = newObserverState(enrolment);
      this.#cores.set(enrolment.id, new ObserverCore(state, [], this.process.clock.now()));
      this.#journal.write(() => this.stored.set(enrolment.id, { state, waivers: [] }));
    }
    return this.#journal.saved;
  }

  renew(renewal: Renewal): Promise<Answer> {
    const core = this.#cores.get(renewal.enrolment);
    if (core === undefined) return Promise.resolve({ outcome: 'unknown' });
    const answer = core.renew(renewal, this.process.clock.now());
    const { state, waivers } = core.takeChanges();
    if (state !== null || waivers.length > 0)
      this.#journal.write(() => {
        const before = this.stored.get(renewal.enrolment);
        if (before === undefined) return;
        this.#sim.trace?.(
          `observer stores ${JSON.stringify({ ...state, enrolment: renewal.enrolment, waivers })}`,
        );
        if (waivers.length > 0) this.#sim.count('waivers at the observer');
        before.state = state ?? before.state;
        before.waivers.push(...waivers);
      });
    return this.#journal.saved.then(() => answer);
  }
}
