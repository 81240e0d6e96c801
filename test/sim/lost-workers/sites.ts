/**
 * The faults and role changes of `clusters/world.ts`, with its checks, while the servers of both sites keep
 * losing the worker of their tenant.
 */
import { SimRandom } from '../../support/sim/random.ts';
import type { Server } from '../clusters/server.ts';
import { ClusterWorld } from '../clusters/world.ts';

export class LostWorkerSites extends ClusterWorld {
  readonly #random: SimRandom;

  constructor(seed: number, trace?: (line: string) => void) {
    super(seed, trace);
    this.#random = new SimRandom(~seed);
  }

  protected override play(): Promise<Record<string, number>> {
    this.#loseWorkers().catch((error: unknown) => this.scheduler.fail(error));
    return super.play();
  }

  protected override reached(server: Server, step: string): void {
    super.reached(server, step);
    this.#maybeLose(server.site.leader ?? server, 3);
  }

  #maybeLose(server: Server, oneIn: number): void {
    if (this.#random.chance(1, oneIn))
      this.scheduler.loop.after(this.#random.pick([0, 0, 1, 3]), () => this.#lose(server));
  }

  async #loseWorkers(): Promise<void> {
    for (;;) {
      await this.scheduler.sleep(20);
      for (const server of this.servers)
        if (server.serving !== null) server.serving.process.onRequest ??= () => this.#maybeLose(server, 15);
    }
  }

  #lose({ name, serving, isWritable, leadership }: Server): void {
    if (serving === null) return;
    const unanswered = serving.process.loseWorker().map(({ kind }) => kind);
    this.tell(`${name} loses its worker${unanswered.length > 0 ? ` with ${unanswered.join()}` : ''}`);
    this.count(
      isWritable ? 'lost at a primary' : leadership === null ? 'lost at a follower' : 'lost at a standby',
    );
    if (unanswered.length > 0) this.count('lost with requests');
  }
}
