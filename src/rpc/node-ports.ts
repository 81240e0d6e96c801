/** All connections of a process share these: the platform ports, the node identity and the cluster secret. */
import type { NodeId } from '../base/scalars.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { ClientTls, Net, ServerTls } from '../platform/net.ts';
import type { Random } from '../platform/random.ts';
import type { ChannelWatch } from './channel-watch.ts';
import type { NodeIdentity } from './node-handshake.ts';
import type { ProblemLog } from './problem-log.ts';

export interface NodePorts {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly tls: { readonly server: ServerTls; readonly client: ClientTls } | null;
  readonly secretKey: Uint8Array;
  /** The cluster's name, by which an arbiter selects it. Null if it is not sent. */
  readonly clusterName: string | null;
  readonly watch: ChannelWatch;
  readonly problems: ProblemLog;
  identity(): NodeIdentity;
  /** Called on a broken invariant or a disk failure in a handler. The process must exit. */
  onFatal(error: unknown): void;
}

/** The authenticated node at the other end of a connection. */
export interface NodePeer {
  readonly node: NodeId;
  readonly boot: string;
  /** Its cluster address, as host:port. */
  readonly address: string;
  readonly remoteAddress: string;
}
