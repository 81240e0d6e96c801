/**
 * Wakes the cold replicas that have whole log blocks below their checkpoint, so that their leaders recycle
 * them. An existing data directory may have such blocks. A server looks at each replica once after its start,
 * and wakes one at a time.
 */
import type { LogState } from '../../base/log-access.ts';
import { blockIdOf } from '../../codec/block-header.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { ReplicaHost } from '../host.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';

/** The first wake waits until a recovery is likely to be over. */
const firstWakeMs = 30_000;
const wakeGapMs = 2_000;
/** The replicas whose marks are parsed in one turn. */
const inspectedMax = 500;

/** The log has whole blocks below its checkpoint. */
export const hasOldBlocks = ({ beginLsn, baseLsn }: LogState, blockBytes: number): boolean =>
  blockIdOf(beginLsn, blockBytes) < blockIdOf(baseLsn, blockBytes);

/** Call once the registry has found its replicas. Returns the function that stops it. */
export function reclaimColdLog({ clock }: ReplicaHost, registry: TenantRegistry): () => void {
  const waiting = registry.replicas.flatMap(({ id, cold }) => (cold === undefined ? [] : { id, cold }));
  const wakeNext = (): number | null => {
    for (let count = 0; count < inspectedMax; count++) {
      const next = waiting.pop();
      if (next === undefined) return null;
      const replica = registry.replica(next.id);
      const log = replica?.cold === next.cold ? replica.snapshot?.log : undefined;
      if (replica === undefined || log === undefined) continue;
      if (!hasOldBlocks(log, replica.file.blockBytes)) continue;
      registry.want(next.id, 'owed');
      break;
    }
    return wakeGapMs;
  };
  const wakes = new Periodic(clock, firstWakeMs, wakeNext);
  if (waiting.length > 0) wakes.start();
  return () => wakes.stop();
}
