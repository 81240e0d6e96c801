/**
 * Reads the files of each cold replica against their checksums, without waking it. A disk can change bytes
 * without changing a file's size or time, and nothing else reads a tenant that nobody uses. A replica that
 * fails is opened, which reports the damage and repairs it from another copy.
 *
 * A replica's turn depends only on its id and the calendar, so a restart needs no stored progress.
 */
import { once } from 'node:events';
import { isSurvivable } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import { Sleepers } from '../../platform/clock.ts';
import { codeOf } from '../../platform/disk.ts';
import { scrubBytesPerSecond } from '../../tenant/limits.ts';
import type { TenantHost } from '../host.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import { type ReplicaFile, readReplicaFile } from '../storage/replica-file.ts';
import { openRemains } from '../storage/stopped-replica.ts';
import { closedCheckpointOf, readCheckedPages } from './closed-pages.ts';
import { scrubRotationHours } from './limits.ts';

const hourMicros = 3_600_000_000;

/** Whether the replica has a turn in an hour after `done`, up to `now`. Hours count from 1970. */
export const hasTurn = (id: TenantId, done: number, now: number): boolean =>
  (now + scrubRotationHours - (id % scrubRotationHours)) % scrubRotationHours < now - done;

export class ColdScrub {
  readonly #host: TenantHost;
  readonly #registry: TenantRegistry;
  readonly #pauses = new Sleepers();
  /** The last hour whose replicas have been read. */
  #done: number;

  constructor(host: TenantHost, registry: TenantRegistry) {
    this.#host = host;
    this.#registry = registry;
    // The last process may have stopped before it had read the replicas of this hour, or of the one before.
    this.#done = this.#hour() - 2;
  }

  async run(): Promise<void> {
    const [done, now] = [this.#done, this.#hour()];
    this.#done = now;
    if (now <= done) return;
    for (const id of this.#registry.ids()) if (hasTurn(id, done, now)) await this.#check(id);
  }

  #hour(): number {
    return Math.floor(this.#host.clock.wall() / hourMicros);
  }

  async #check(id: TenantId): Promise<void> {
    const file = this.#registry.replica(id)?.file;
    if (file === undefined) return;
    const damage = await this.#registry.whileCold(id, async signal => {
      const found = await this.#findDamage(file, signal).catch((error: unknown) => {
        if (!isSurvivable(error) && codeOf(error) === undefined) throw error;
        return String(error);
      });
      // A wake has ended the read, and makes its own checks.
      return signal.aborted ? null : found;
    });
    if (typeof damage !== 'string') return;
    this.#host.logger.warn(
      { tenant: file.tenant.name, damage },
      'a cold replica fails its scrub; opening it',
    );
    this.#registry.want(id, 'owed');
  }

  async #findDamage(file: ReplicaFile, signal: AbortSignal): Promise<string | null> {
    const host = this.#host;
    await readReplicaFile(host.disk, host.dataDirectory, file.tenant.id);
    if ((await (await openRemains(host, file))?.isIntact()) !== true) return 'its log is damaged';
    const checkpoint = await closedCheckpointOf(host, file);
    if (checkpoint === undefined) return 'its checkpoint record is damaged';
    const aborted = once(signal, 'abort').then(() => {});
    const take = (pages: Uint8Array): Promise<void> =>
      this.#pauses.sleep(host.clock, Math.ceil((pages.length / scrubBytesPerSecond) * 1_000), aborted);
    const isIntact = await readCheckedPages(host, file, checkpoint, { signal, take });
    return isIntact ? null : 'a page fails its checksum or has none';
  }
}
