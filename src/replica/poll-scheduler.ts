/**
 * What the leader polls of all replicas on a server share (`leader-poll.ts`): a limit on the requests in flight to each server,
 * so that thousands of followers do not crowd out other requests, and one timer for all leaders.
 */
import type { NodeId } from '../base/scalars.ts';
import { TaskLimiter } from '../base/task-limiter.ts';
import type { Clock } from '../platform/clock.ts';
import { Periodic } from '../platform/periodic.ts';
import { leaderPollsMax, leaderSweepMs } from './limits.ts';

interface Swept {
  sweep(): void;
}

export class PollScheduler {
  readonly #lines = new Map<NodeId, TaskLimiter>();
  readonly #leaders = new Set<Swept>();
  readonly #sweeps: Periodic;

  constructor(clock: Clock) {
    this.#sweeps = new Periodic(clock, leaderSweepMs, () => this.#sweep());
  }

  /** Runs `poll` when there is room for another request to that server. */
  inTurn(node: NodeId, poll: () => Promise<void>): Promise<void> {
    const line = this.#lines.get(node) ?? new TaskLimiter(leaderPollsMax);
    this.#lines.set(node, line);
    return line.run(poll);
  }

  /** Calls `sweep` every `leaderSweepMs`, until `remove`. */
  add(leader: Swept): void {
    this.#leaders.add(leader);
    this.#sweeps.start();
  }

  remove(leader: Swept): void {
    this.#leaders.delete(leader);
  }

  #sweep(): void {
    for (const leader of this.#leaders) leader.sweep();
    if (this.#leaders.size === 0) this.#sweeps.stop();
  }
}
