/**
 * Whether a standby's servers have the disk space to take writes. Only a switchover asks, because its primary
 * still serves. A failover has no better site to choose.
 */
import { isObError, ObError } from '../base/errors.ts';
import { bytesText } from '../base/quantities.ts';
import type { NodeId } from '../base/scalars.ts';
import { within } from '../platform/clock.ts';
import { toServer } from '../rpc/call-table.ts';
import { replicaCalls } from './calls.ts';
import type { ReplicaHost } from './host.ts';
import { freeSpaceWaitMs, switchoverRoomBytes } from './limits.ts';
import { userLogStream } from './storage/replica-log.ts';

type Host = Pick<ReplicaHost, 'self' | 'disk' | 'dataDirectory' | 'clock' | 'cluster'>;

/**
 * Returns the refusal if full disks leave no majority of `voters` with room, or else null. Servers that do
 * not tell their free space never cause a refusal alone, and are not awaited once a majority has room.
 */
export async function lackOfRoom(host: Host, voters: readonly NodeId[]): Promise<ObError | null> {
  const full: string[] = [];
  let withRoom = 0;
  const isEnough = (): boolean => withRoom * 2 > voters.length;
  const enough = Promise.withResolvers<void>();
  const count = async (node: NodeId): Promise<void> => {
    const free = await freeBytesAt(host, node);
    if (free === undefined) return;
    const server = host.cluster?.endpointsOf(node)?.cluster;
    if (free >= switchoverRoomBytes) withRoom += 1;
    else
      full.push(`${server === undefined ? 'this server' : `server ${server}`} has ${bytesText(free)} free`);
    if (isEnough()) enough.resolve();
  };
  await Promise.race([Promise.all(voters.map(count)), enough.promise]);
  if (isEnough() || full.length === 0) return null;
  return new ObError('OBS_LOG_DISK_FULL', {
    stream: userLogStream,
    why: `${full.sort().join(', ')}, and a switchover needs ${bytesText(switchoverRoomBytes)}`,
    nextStep: 'The primary was not changed. Free disk space at this site, then run the command again.',
  });
}

async function freeBytesAt(host: Host, node: NodeId): Promise<number | undefined> {
  const { self, disk, dataDirectory, clock, cluster } = host;
  // A disk that fails or hangs is reported by the logs that write to it.
  if (node === self)
    return within(
      clock,
      freeSpaceWaitMs,
      disk.freeBytes(dataDirectory).catch(() => undefined),
    );
  if (cluster === null) return undefined;
  try {
    const limits = { timeoutMs: freeSpaceWaitMs };
    return (await replicaCalls.ask(toServer(cluster.links, node), 'node.condition', {}, limits)).freeBytes;
  } catch (error) {
    // The cluster reports a server that does not respond.
    if (isObError(error)) return undefined;
    throw error;
  }
}
