/**
 * The life cycle of one user tenant's replica on this server: its state, and a method for each transition.
 * The registry does the work between the transitions.
 */
import { assert } from '../../base/assert.ts';
import type { ObError } from '../../base/errors.ts';
import type { MonoMs, NodeId, TenantId } from '../../base/scalars.ts';
import type { Urgency } from '../../base/urgency.ts';
import type { RoleSummary } from '../../sys/sys-store.ts';
import type { FailedTenant } from './failed-tenant.ts';
import type { ColdSnapshot } from '../cold/report.ts';
import type { Wake } from './wake.ts';
import type { ColdMark, ReplicaFile } from '../storage/replica-file.ts';
import type { UserTenant } from '../user-tenant.ts';

/** What a replica that opens on demand keeps until its log has opened, or has failed to. */
export interface Dormancy {
  /** The election priority with which it will open. */
  priority: number;
  /** Null until the sys tenant has been read. */
  role: RoleSummary | null;
  /** The size of its database file, once that has been read. */
  databaseBytes?: number | undefined;
  /** Null until it is wanted, or begins to open. */
  wake: Wake | null;
  /** It has granted no lease since this time (E4). */
  closedSince: MonoMs;
  /** The last pre-vote of each other member. */
  readonly messages: Map<NodeId, Uint8Array>;
  readonly opened: PromiseWithResolvers<void>;
  leaveNet: () => void;
}

/** Only an open replica votes, acknowledges log or serves clients. */
type ReplicaState =
  /** Its files have just been found or created, or are being removed. */
  | { readonly kind: 'stored' }
  /** It opens on demand, or in its turn. */
  | { readonly kind: 'dormant'; readonly dormancy: Dormancy }
  /** It opens only on demand. While it is cooling, that waits until it has closed. */
  | { readonly kind: 'cooling' | 'cold'; readonly dormancy: Dormancy; readonly mark: ColdMark }
  /** It is reported as in the state before, until the outcome is known. */
  | { readonly kind: 'opening'; readonly before: ReplicaState }
  | { readonly kind: 'open'; readonly tenant: UserTenant }
  | { readonly kind: 'failed'; readonly failed: FailedTenant };

export class HostedReplica {
  file: ReplicaFile;
  readonly urgency: Urgency;
  #state: ReplicaState = { kind: 'stored' };
  #coldLog: ColdSnapshot['log'] | undefined;

  constructor(file: ReplicaFile, urgency: Urgency) {
    this.file = file;
    this.urgency = urgency;
  }

  get id(): TenantId {
    return this.file.tenant.id;
  }

  get kind(): ReplicaState['kind'] {
    return this.#state.kind;
  }

  get userTenant(): UserTenant | undefined {
    return this.#state.kind === 'open' ? this.#state.tenant : undefined;
  }

  get dormant(): Dormancy | undefined {
    return 'dormancy' in this.#reported ? this.#reported.dormancy : undefined;
  }

  /** The latest wake, which may be over. */
  get wake(): Wake | null {
    return this.dormant?.wake ?? this.userTenant?.wake ?? null;
  }

  get cold(): ColdMark | undefined {
    return 'mark' in this.#reported ? this.#reported.mark : undefined;
  }

  get snapshot(): ColdSnapshot | undefined {
    return this.cold && (JSON.parse(this.cold.snapshot) as ColdSnapshot);
  }

  /** It is parsed once, because the loss of a server or a site has every cold replica reported again. */
  get coldLog(): ColdSnapshot['log'] | undefined {
    return this.cold && (this.#coldLog ??= this.snapshot?.log);
  }

  get failed(): FailedTenant | undefined {
    return this.#reported.kind === 'failed' ? this.#reported.failed : undefined;
  }

  get failure(): ObError | null {
    return this.failed?.failure ?? null;
  }

  get #reported(): ReplicaState {
    return this.#state.kind === 'opening' ? this.#state.before : this.#state;
  }

  becomeDormant(dormancy: Dormancy): void {
    this.#move(['stored'], { kind: 'dormant', dormancy });
  }

  beginCooling(dormancy: Dormancy, mark: ColdMark): void {
    this.#move(['open'], { kind: 'cooling', dormancy, mark });
  }

  becomeCold(dormancy: Dormancy, mark: ColdMark): void {
    this.#move(['stored', 'cooling'], { kind: 'cold', dormancy, mark });
  }

  beginOpening(): void {
    this.#move(['stored', 'dormant', 'cold', 'failed'], { kind: 'opening', before: this.#state });
  }

  becomeOpen(tenant: UserTenant): void {
    this.#move(['opening'], { kind: 'open', tenant });
  }

  becomeFailed(failed: FailedTenant): void {
    this.#move(['opening'], { kind: 'failed', failed });
  }

  /** Ends any state, for a removal or a shutdown. The caller closes an open tenant. */
  becomeStored(): void {
    this.#state = { kind: 'stored' };
  }

  #move(from: readonly ReplicaState['kind'][], to: ReplicaState): void {
    assert(from.includes(this.kind), `a replica that is ${this.kind} cannot become ${to.kind}`);
    this.#state = to;
    this.#coldLog = undefined;
  }
}

export const newDormancy = (priority: number, closedSince: MonoMs): Dormancy => ({
  priority,
  role: null,
  wake: null,
  closedSince,
  messages: new Map(),
  opened: Promise.withResolvers(),
  leaveNet: () => {},
});
