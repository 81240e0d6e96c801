/** Runs the reconciler's tasks, a few at a time and one for each tenant. */
import type { SiteFinding } from '../../../api/site/site-types.ts';
import { BackgroundWork } from '../../../platform/background-work.ts';
import type { ServicePorts } from '../../../platform/service-ports.ts';
import { reconcileMs, reconcileParallel, reconcileRetryMsMax } from '../limits.ts';
import { findingOf, type Task } from './reconcile-core.ts';

export class TaskQueue {
  readonly #work: BackgroundWork;
  readonly #perform: (task: Task) => Promise<void>;
  readonly #onFatal: ServicePorts['onFatal'];
  /** By tenant. */
  readonly #planned = new Map<string, Task>();
  #waiting = new Set<Task>();

  constructor(ports: ServicePorts, perform: (task: Task) => Promise<void>) {
    const pause = { firstMs: reconcileMs, maxMs: reconcileRetryMsMax };
    this.#work = new BackgroundWork(ports, {
      subject: 'site',
      what: 'set up a standby or an archive',
      pause,
    });
    this.#perform = perform;
    this.#onFatal = ports.onFatal;
  }

  get pending(): string[] {
    return [...this.#work.running.keys(), ...[...this.#waiting].map(({ name }) => name)];
  }

  /** A tenant is unprotected until its task succeeds, so the first failure is reported. */
  get findings(): SiteFinding[] {
    return [...this.#work.failures].map(([name, { error }]) => {
      const part = this.#planned.get(name)?.kind === 'archive' ? 'archive' : 'standby';
      return findingOf(name, `its ${part} cannot be set up`, error);
    });
  }

  /** Replaces the waiting tasks, and starts those that are due. Only a tenant's first task counts. */
  plan(tasks: readonly Task[]): void {
    for (const name of this.#planned.keys()) if (!this.#work.running.has(name)) this.#planned.delete(name);
    this.#waiting = new Set();
    for (const task of tasks) {
      if (this.#planned.has(task.name)) continue;
      this.#planned.set(task.name, task);
      this.#waiting.add(task);
    }
    this.#work.retain(name => this.#planned.has(name));
    this.#startDue();
  }

  #startDue(): void {
    for (const task of this.#waiting) {
      if (this.#work.running.size >= reconcileParallel) return;
      if (!this.#work.isDue(task.name)) continue;
      this.#waiting.delete(task);
      this.#work.run(task.name, () => this.#perform(task)).then(() => this.#startDue(), this.#onFatal);
    }
  }
}
