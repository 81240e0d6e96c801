/**
 * Has a process write the SQL file of `reinstate`. That work runs a tenant's triggers, views and generated
 * columns, which may crash SQLite, take gigabytes or never end. They must not keep the tenant from rejoining,
 * so each further attempt does less: the file is not tried, and in the end it has no changes.
 */
import { stat } from 'node:fs/promises';
import { memoryShares } from '../../base/limits.ts';
import { type Clock, nodeClock } from '../../platform/clock.ts';
import { runSingleJob, startProcess } from '../../platform/process.ts';
import { memoryUsage } from '../../platform/resource-gauge.ts';
import { lossOfJob } from '../../tenant/main/worker-link.ts';
import { rescueMsMax } from './limits.ts';
import type { Rescue, RescueOrder } from './rescue-file.ts';

export type RescueReply = { readonly rescue: Rescue } | { readonly failure: string };

function isShortOfMemory(): boolean {
  const { used, limit } = memoryUsage();
  return used > limit * memoryShares.critical;
}

/** Throws if the cause may pass: a full disk, a kill from outside, or a server that is short of memory. */
export async function rescueInProcess(
  order: RescueOrder,
  signal: AbortSignal,
  clock: Clock = nodeClock,
): Promise<Rescue> {
  const [before, after] = await Promise.all([stat(order.before), stat(order.after)]);
  const msMax = rescueMsMax(before.size + after.size);
  const attempt = async (omits?: RescueOrder['omits']): Promise<Rescue> => {
    const child = startProcess('./report-process', import.meta.url);
    const end = await runSingleJob<RescueReply>(child, { ...order, omits }, clock, msMax, signal);
    if (end.kind === 'reply') {
      if ('failure' in end.reply) throw new Error(end.reply.failure);
      return end.reply.rescue;
    }
    const isLate = end.kind === 'late';
    const loss = isLate ? undefined : lossOfJob(end.signal);
    const why = isLate ? `it had not ended after ${msMax} ms` : (loss ?? end).why;
    const mayPass = !isLate && (loss === undefined || (loss.cause === 'memory' && isShortOfMemory()));
    if (mayPass || omits?.what === 'changes')
      throw new Error(`its file of lost changes could not be written: ${why}`);
    return attempt({ what: order.isExact && omits === undefined ? 'trial' : 'changes', why });
  };
  return attempt();
}
