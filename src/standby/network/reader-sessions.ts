/**
 * Tracks the read-only sites that pull from this server's tenants. They have registries of their own, so that
 * nothing that counts a tenant's standbys counts a reader, and no reader evicts a standby.
 */
import type { FollowerRegistry } from './follower-registry.ts';
import type { FollowerView } from './peer-tenant.ts';

export class ReaderSessions {
  readonly #newRegistry: () => FollowerRegistry;
  /** By incarnation, and then by user. */
  readonly #tenants = new Map<string, Map<string, FollowerRegistry>>();
  /** A revoked credential is never issued again. */
  readonly #revoked = new Set<string>();

  constructor(newRegistry: () => FollowerRegistry) {
    this.#newRegistry = newRegistry;
  }

  get registries(): FollowerRegistry[] {
    return [...this.#tenants.values()].flatMap(users => [...users.values()]);
  }

  registryOf(incarnation: string, user: string): FollowerRegistry {
    const users = this.#tenants.getOrInsertComputed(incarnation, () => new Map());
    return users.getOrInsertComputed(user, this.#newRegistry);
  }

  /** The readers that pull, or lately pulled, from the tenant of this incarnation. */
  of(incarnation: string): FollowerView[] {
    return [...(this.#tenants.get(incarnation)?.values() ?? [])].flatMap(registry => registry.view());
  }

  forget(incarnation: string): void {
    for (const registry of this.#tenants.get(incarnation)?.values() ?? []) registry.close();
    this.#tenants.delete(incarnation);
  }

  isRevoked(user: string): boolean {
    return this.#revoked.has(user);
  }

  /** Ends the streams of a revoked credential, and releases the log retained for it. */
  dismiss(user: string): void {
    this.#revoked.add(user);
    for (const users of this.#tenants.values()) {
      users.get(user)?.close();
      users.delete(user);
    }
  }
}
