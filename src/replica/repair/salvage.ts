/** Finds how far the intact groups of a damaged log continue a copy or the database, and saves them. */
import { must } from '../../base/assert.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { lsn } from '../../base/scalars.ts';
import type { LogRemains } from '../../logstream/log-remains.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import { firstEraConflict } from '../../standby/continuity.ts';
import type { ScratchTenant } from '../creation/scratch-work.ts';
import { passesThrough } from '../leader/log-suffix.ts';
import { openUserLog, type ReplicaIdentity } from '../storage/replica-log.ts';
import type { Salvage } from './repair-core.ts';

const storedOf = ({ meta, durableEnd }: LogRemains, intact: LogPosition | null): Salvage['stored'] =>
  meta &&
  intact && { intactLsn: intact.lsn, durableLsn: durableEnd ?? 0, accessMode: meta.config.accessMode };

/** The log from its base up to the damage. Null if the base is lost with the meta image. */
export async function salvageOwn(remains: LogRemains): Promise<Salvage | null> {
  if (remains.meta === null) return null;
  const { base } = remains.meta;
  const end = await remains.endAfter(base);
  const rest = await remains.restAfter(end);
  const endsIntact = end.lsn > base.lsn && (await remains.hasBlockOf(end));
  return { end, rest, endsIntact, isDiverged: false, stored: storedOf(remains, end) };
}

/** The copy, and the intact groups that continue it. */
export async function salvageAfter(copy: LogStream, remains: LogRemains): Promise<Salvage> {
  const { beginLsn, end: copied, proposalHistory } = copy.state();
  const { meta } = remains;
  const intact = meta && (await remains.endAfter(meta.base));
  const end = await remains.endAfter(copied);
  const lastStart = async (): Promise<LogPosition> => (await copy.read(lsn(copied.lsn - 1), 1)).start;
  const hasLast =
    end.lsn > copied.lsn || (beginLsn < copied.lsn && (await remains.read(await lastStart())) !== undefined);
  let isDiverged = false;
  if (meta !== null && intact !== null)
    isDiverged =
      intact.lsn >= beginLsn && intact.lsn <= copied.lsn
        ? !(await passesThrough(copy, intact))
        : firstEraConflict(meta.history, proposalHistory, lsn(Math.min(intact.lsn, copied.lsn))) !==
          undefined;
  const endsIntact = hasLast && (await remains.hasBlockOf(end));
  return {
    end,
    rest: await remains.restAfter(end),
    endsIntact,
    isDiverged,
    stored: storedOf(remains, intact),
  };
}

/** It begins as early as the damaged log allows, because an archive or a standby may lack that log. */
export async function openEmptyLog(
  { host }: ScratchTenant,
  tenant: ReplicaIdentity,
  remains: LogRemains,
): Promise<LogStream> {
  const { base, checkpointLsn, history, blockBytes } = must(remains.meta, 'the meta image of a log');
  const position = await remains.startBefore(base);
  return openUserLog(host, tenant, { position, checkpointLsn, proposalHistory: history, blockBytes });
}

export async function appendRemains(log: LogStream, remains: LogRemains): Promise<void> {
  for (let chunk = await remains.read(log.state().end); chunk !== undefined;)
    chunk = await remains.read(await log.rawWrite(chunk));
}
