/**
 * Decides which connections speak for a standby in the protection modes: those that send protection polls, as
 * a running standby's pull does. A replica that is still being copied pulls log under the same name, but may
 * yet be discarded.
 *
 * Must never let a connection confirm a commit before it has polled.
 */
import type { Position } from '../../role/protection/primary-core.ts';
import type { StandbyId } from '../../role/protection/record.ts';
import type { PeerIdentity } from '../../standby/network/peer-tenant.ts';
import type { PrimaryProtection } from './primary-protection.ts';
import type { ProtectionReply } from './protection-messages.ts';

const idOf = ({ site, localTenant }: PeerIdentity): StandbyId => ({ site, tenant: localTenant });

/** Each connection has a `PeerIdentity` object of its own. */
export class StandbyConnections {
  readonly #protection: PrimaryProtection;
  readonly #polling = new WeakSet<PeerIdentity>();
  /** The last acknowledged position of each connection. */
  readonly #positions = new WeakMap<PeerIdentity, Position>();

  constructor(protection: PrimaryProtection) {
    this.#protection = protection;
  }

  acked(peer: PeerIdentity, position: Position): void {
    this.#positions.set(peer, position);
    if (this.#polling.has(peer)) this.#protection.acked(idOf(peer), position);
  }

  closedAt(peer: PeerIdentity, position: Position): void {
    this.#protection.closedAt(idOf(peer), position);
  }

  /** A poll repeats the connection's last acknowledgement, because a quiet standby sends none. */
  poll(peer: PeerIdentity, body: unknown): Promise<ProtectionReply> {
    const position = this.#positions.get(peer);
    this.#polling.add(peer);
    if (position !== undefined) this.acked(peer, position);
    return this.#protection.poll(idOf(peer), body);
  }
}
