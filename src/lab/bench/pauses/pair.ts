/** The events of two machines with automatic failover. obstandby and its peer get the same ones. */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../base/assert.ts';
import { waitFor } from '../../wait.ts';
import { sumOverTree } from '../machine.ts';
import type { Layout, PauseEvent } from './driver.ts';

export const recoveryMsMax = 600_000;
export const recoveryPollMs = 1_000;
/** Between a kill and the start that follows at once. */
export const restartDelayMs = 200;
/** systemd's default time for a stop. */
export const stopGraceMs = 90_000;

export interface Member {
  start(): Promise<unknown>;
  /** Ends it as its supervisor would. */
  stop(): Promise<unknown>;
  /** These reach all of its processes, like the loss of its machine. */
  kill(): Promise<unknown>;
  freeze(): void;
  /** Switches over to this member. */
  takeOver(): Promise<unknown>;
  /** It is the primary, and the other member could replace it without loss. It may reject instead. */
  isProtectedPrimary(): Promise<boolean>;
}

/** Signals these processes and their descendants. */
export function signalTrees(roots: readonly (number | undefined)[], signal: NodeJS.Signals): void {
  const pids: number[] = [];
  for (const root of roots) if (root !== undefined) sumOverTree(root, pid => pids.push(pid));
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}

export const pairEvents = ['switchover', 'restart', 'stop', 'kill-standby', 'kill', 'freeze'] as const;

export function pairOf(members: readonly Member[]): Pick<Layout, 'events' | 'recover'> {
  let [primary, standby] = [must(members[0], 'a member'), must(members[1], 'a second member')];
  let lost: Member | undefined;
  const lose = (member: Member): Member => {
    lost = member;
    return member;
  };
  const events: Record<(typeof pairEvents)[number], PauseEvent> = {
    switchover: { run: () => standby.takeOver() },
    restart: {
      async run() {
        await primary.kill();
        await sleep(restartDelayMs);
        await primary.start();
      },
    },
    stop: { run: () => lose(primary).stop() },
    'kill-standby': { run: () => lose(standby).kill() },
    kill: { run: () => lose(primary).kill() },
    freeze: { run: async () => lose(primary).freeze() },
  };
  const isReady = async (): Promise<boolean> => {
    if (await primary.isProtectedPrimary().catch(() => false)) return true;
    if (!(await standby.isProtectedPrimary().catch(() => false))) return false;
    [primary, standby] = [standby, primary];
    return true;
  };
  return {
    events,
    async recover() {
      await lost?.kill();
      await lost?.start();
      lost = undefined;
      await waitFor('a primary with a synchronous standby', recoveryMsMax, isReady, recoveryPollMs);
    },
  };
}
