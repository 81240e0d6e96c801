/**
 * Checkpoints the replicas of a server that has lost contact with most of its cluster. After a restart, a
 * replica without a leader shows only its last checkpoint, and that leader may never come.
 */
import { isSurvivable } from '../../base/errors.ts';
import type { NodeLinks } from '../../rpc/node-links.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';

export function checkpointInMinority(
  links: NodeLinks,
  registry: TenantRegistry,
  onFatal: (error: unknown) => void,
): void {
  let isRunning = false;
  const isInMinority = (): boolean => {
    const { nodes } = links.status();
    return (nodes.filter(({ connected }) => connected).length + 1) * 2 <= nodes.length + 1;
  };
  const checkpointAll = async (): Promise<void> => {
    isRunning = true;
    for (const { replica } of registry.userTenants) {
      if (!isInMinority()) break;
      try {
        const { engine, log } = replica;
        if (engine.state().appliedLsn > log.kept().checkpointLsn) await engine.checkpoint();
      } catch (error) {
        // The commits are in the log in any case, where `cluster recover` finds them.
        if (!isSurvivable(error)) throw error;
      }
    }
    isRunning = false;
  };
  links.onDisconnected(() => {
    if (!isRunning) checkpointAll().catch(onFatal);
  });
}
