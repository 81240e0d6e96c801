/**
 * What the leader polls of all replicas on a server share (`leader-poll.ts`): a limit on the requests in
 * flight to each server, so that thousands of followers do not crowd out other requests, and one timer for
 * all leaders. That timer visits the leaders that are awake or were touched lately, and a few of the quiet
 * ones in rotation.
 */
import { ChangeCursor } from '../../base/change-cursor.ts';
import type { NodeId } from '../../base/scalars.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import type { Clock } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { housekeepingMs, onTick } from '../../platform/tick.ts';
import { leaderPollsMax, sweepsAfterTouch, sweptReplicas } from '../limits.ts';

interface Swept {
  /** Returns true if the leader is quiet, and its followers know its policy. */
  sweep(): boolean;
}

export class PollScheduler {
  readonly #lines = new Map<NodeId, TaskLimiter>();
  readonly #leaders = new Set<Swept>();
  readonly #rotation = new ChangeCursor(() => this.#leaders.values(), sweptReplicas);
  /** The sweeps that each touched leader still gets. */
  readonly #touched = new Map<Swept, number>();
  readonly #sweeps: Periodic;

  constructor(clock: Clock) {
    this.#sweeps = new Periodic(onTick(clock), housekeepingMs, () => this.#sweep());
  }

  /** Runs `poll` when there is room for another request to that server. */
  inTurn(node: NodeId, poll: () => Promise<void>): Promise<void> {
    const line = this.#lines.get(node) ?? new TaskLimiter(leaderPollsMax);
    this.#lines.set(node, line);
    return line.run(poll);
  }

  add(leader: Swept): void {
    this.#leaders.add(leader);
    this.touch(leader);
    this.#sweeps.start();
  }

  /** The leader's policy may have changed, or may change in a moment. */
  touch(leader: Swept): void {
    if (this.#leaders.has(leader)) this.#touched.set(leader, sweepsAfterTouch);
  }

  remove(leader: Swept): void {
    this.#leaders.delete(leader);
    this.#touched.delete(leader);
  }

  #sweep(): void {
    for (const leader of this.#rotation.take()) if (!this.#touched.has(leader)) leader.sweep();
    for (const [leader, left] of this.#touched) {
      this.#touched.set(leader, left - 1);
      if (leader.sweep() && (this.#touched.get(leader) ?? 0) <= 0) this.#touched.delete(leader);
    }
    if (this.#leaders.size === 0) this.#sweeps.stop();
  }
}
