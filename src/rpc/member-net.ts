/**
 * The network interface that a log stream uses to send palf messages, each encoded once, to other cluster
 * members.
 *
 * It never throws and does not guarantee delivery: a message may be lost, delayed, duplicated or reordered,
 * and is dropped when a limit is reached. A delivered message is intact, because the transport verifies
 * frames. The implementation batches what all streams send to one node in one turn; a notice may wait for a
 * later turn.
 */
import type { LogStreamId, NodeId, TenantId } from '../base/scalars.ts';
import type { Lane } from '../codec/palf-message.ts';

/** One log stream among all of a cluster. */
export interface StreamKey {
  readonly tenantId: TenantId;
  readonly stream: LogStreamId;
}

export interface MemberNet {
  /**
   * Sends one encoded message, whose bytes are `parts` in order. The parts are shared with the disk and other
   * members without copying, so they must never change. The default lane is `control`.
   */
  send(to: NodeId, key: StreamKey, parts: readonly Uint8Array[], lane?: Lane): void;
  /**
   * Delivers one stream's messages to `handler` until the returned function is called. A key has one handler.
   * The handler owns the payload and may keep views of it.
   */
  onMessages(key: StreamKey, handler: (from: NodeId, payload: Uint8Array) => void): () => void;
}
