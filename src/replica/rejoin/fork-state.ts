/**
 * Keeps a copy of a tenant's database as it was at a failover. Redo has no undo, so without it the old
 * primary may be unable to tell its lost changes from the new primary's. The copy is made in the background,
 * and served page by page to `reinstate`.
 *
 * Must never delay or fail the failover: if the copy cannot be made, the report of `reinstate` is only less
 * exact.
 */
import { join } from 'node:path';
import { z } from 'zod';
import { abortable } from '../../base/abortable.ts';
import { ObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { earliestWall } from '../../platform/clock.ts';
import type { DiskFile } from '../../platform/disk.ts';
import { Periodic } from '../../platform/periodic.ts';
import { isUnfinished, type RoleRow } from '../../role/row.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';
import { KnownPages, pageHashes } from '../../standby/network/snapshot-delta.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import type { TenantReplica } from '../tenant-replica.ts';
import { copyAt } from '../transfer/database-copy.ts';
import { forkBytesMax, forkCheckMs, forkChunkBytes, forkKeepMs, forkReserveBytes } from './limits.ts';

export const forkPagesOp = 'fork-pages';

const requestSchema = z.object({ fork: z.string(), position: z.int().nonnegative(), hashes: z.base64() });
const replySchema = z
  .object({ fileBytes: z.int(), pages: z.array(z.object({ position: z.int(), bytes: z.base64() })) })
  .nullable();

const forkId = ({ lsn, checksum }: LogPosition): string => `${lsn}-${checksum}`;

export class ForkState {
  readonly #host: TenantHost;
  readonly #tenant: StoredTenant;
  readonly #directory: string;
  readonly #closing = new AbortController();
  readonly #checks: Periodic;
  /** The name of the copy, `TIME.FORK.db`, where TIME is that of the failover. */
  #name: string | null = null;
  /** The name that the last attempt was for. */
  #attempted: string | null = null;
  /** The role row, if this replica has led. */
  #row: RoleRow | null = null;
  #work: Promise<void> = Promise.resolve();

  constructor(host: TenantHost, tenant: StoredTenant) {
    this.#host = host;
    this.#tenant = tenant;
    this.#directory = join(tenantPaths(host.dataDirectory, tenant.id).directory, 'fork');
    this.#checks = new Periodic(host.clock, forkCheckMs, () => this.#enqueue(() => this.#expire()));
  }

  /** Finds the copy that an earlier process made. */
  start(): void {
    void this.#enqueue(async () => {
      const names = await this.#host.disk.list(this.#directory);
      this.#name = names.find(name => name.endsWith('.db')) ?? null;
      if (names.length > 0 && !this.#closing.signal.aborted) this.#checks.start();
    });
  }

  /** Call with each role row, and before the engine takes writes under it. */
  observe(row: RoleRow, replica: TenantReplica): void {
    this.#row = row;
    const { opening } = row;
    if (opening?.kind !== 'activate' || !replica.hasEngine) return;
    const name = `${opening.time}.${forkId(opening.cut)}.db`;
    if (name === this.#attempted) return;
    this.#attempted = name;
    const { engine, log } = replica;
    const { checkpointLsn, databasePages, pageBytes } = engine.state();
    const bytes = databasePages * pageBytes;
    if (checkpointLsn > opening.cut.lsn || bytes > forkBytesMax || this.#isExpired(name)) return;
    const { disk, forkCopies } = this.#host;
    const { signal } = this.#closing;
    const copy = async (): Promise<void> => {
      signal.throwIfAborted();
      if ((await disk.list(this.#directory)).includes(name) || !(await this.#hasRoom(bytes))) return;
      await this.#remove();
      await disk.makeDirectory(this.#directory);
      const path = join(this.#directory, 'partial');
      this.#checks.start();
      await copyAt({ engine, log }, { path, signal }, opening.cut.lsn);
      await disk.rename(path, join(this.#directory, name));
      this.#name = name;
    };
    const resumeCheckpoints = engine.deferCheckpoints();
    void this.#enqueue(() => abortable(forkCopies.run(copy), signal)).finally(resumeCheckpoints);
  }

  /** Responds to `fetchForkState` with one chunk's differing pages, or null if that fork is not kept here. */
  async serve(body: unknown, pageBytes: number): Promise<z.output<typeof replySchema>> {
    const request = requestSchema.safeParse(body).data;
    if (request === undefined) throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'malformed fork request' });
    await this.#work;
    if (this.#name?.split('.')[1] !== request.fork) return null;
    const known = new KnownPages();
    known.add(request);
    const file = await this.#host.disk.open(join(this.#directory, this.#name), { create: false });
    try {
      const chunk = await file.read(request.position, forkChunkBytes);
      const pages = known
        .missing({ position: 0, bytes: chunk }, pageBytes)
        .map(({ position, bytes }) => ({ position, bytes: Buffer.from(bytes).toString('base64') }));
      return { fileBytes: await file.size(), pages };
    } finally {
      await file.close();
    }
  }

  close(): Promise<void> {
    this.#checks.stop();
    this.#closing.abort(new ObError('OBS_SERVER_CLOSING'));
    return this.#work;
  }

  #enqueue(task: () => Promise<void>): Promise<void> {
    this.#work = this.#work.then(task).catch((error: unknown) => {
      if (this.#closing.signal.aborted) return;
      const details = { tenant: this.#tenant.name, error: String(error) };
      this.#host.logger.warn(details, 'failed to keep the state at the fork point');
    });
    return this.#work;
  }

  async #expire(): Promise<void> {
    const name = this.#name;
    if (name !== null && !this.#isExpired(name) && this.#isWanted() && (await this.#hasRoom(0))) return;
    await this.#remove();
  }

  #isExpired(name: string): boolean {
    return earliestWall(this.#host.clock) - Number.parseInt(name, 10) > forkKeepMs * 1_000;
  }

  /** False once the old primary follows this site, or this site is a standby again. */
  #isWanted(): boolean {
    const row = this.#row;
    if (row === null) return true;
    const oldPrimary = row.openings.at(-2)?.site;
    const followers = this.#host.followers(this.#tenant.incarnation);
    if (followers.some(({ site, connected }) => connected && site === oldPrimary)) return false;
    return row.role === 'PRIMARY' || isUnfinished(row);
  }

  async #hasRoom(bytes: number): Promise<boolean> {
    return (await this.#host.disk.freeBytes(this.#host.dataDirectory)) >= bytes + forkReserveBytes;
  }

  async #remove(): Promise<void> {
    const { disk } = this.#host;
    this.#name = null;
    this.#checks.stop();
    if ((await disk.list(this.#directory)).length > 0) await disk.removeDirectory(this.#directory);
  }
}

/**
 * Turns `file`, a similar database, into the state at `fork`. Returns false if the primary has not kept that
 * state. Throws OBS_PEER_*.
 */
export async function fetchForkState(
  connection: PeerConnection,
  fork: LogPosition,
  file: DiskFile,
): Promise<boolean> {
  for (let position = 0; ; position += forkChunkBytes) {
    const hashes = pageHashes(await file.read(position, forkChunkBytes), connection.peer.pageBytes);
    const request = { fork: forkId(fork), position, hashes: Buffer.concat(hashes).toString('base64') };
    const reply = replySchema.safeParse(await connection.control(forkPagesOp, request)).data ?? null;
    if (reply === null || reply.fileBytes > 2 * forkBytesMax) return false;
    for (const page of reply.pages)
      if (page.bytes !== '') await file.write(position + page.position, Buffer.from(page.bytes, 'base64'));
    if (position + forkChunkBytes < reply.fileBytes) continue;
    await file.truncate(reply.fileBytes);
    return true;
  }
}
