/**
 * Fills two one-server sites with copies of the cold tenant `t0`, because creating thousands takes too long.
 * A copy has rows in both sys tenants, a `replica.json` that exists only in memory, and its name and
 * marker in the archive. It has no log, database or backup, so it fails if anything wakes it.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { markersPrefix, tenantsPrefix } from '../../../src/archive/layout.ts';
import { must } from '../../../src/base/assert.ts';
import { tenantId } from '../../../src/base/scalars.ts';
import { Vouching } from '../../../src/ops/cold/vouching.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import type { ReplicaFile } from '../../../src/replica/storage/replica-file.ts';
import { SysSession } from '../../../src/sys/sys-session.ts';
import { applyPatches, wrap } from '../patch.ts';
import type { Server } from './server.ts';
import type { SiteRoles } from './site-roles.ts';

/** A copy uses one number as its tenant id, its replica id and the number of its cold record. */
const firstId = 10_000;

/** Leaves both sites down. */
export async function addColdCopies(world: SiteRoles, count: number): Promise<void> {
  const ids = Array.from({ length: count }, (_, index) => firstId + index);
  const { incarnation } = await world.call<{ incarnation: string }>(world.a, 'tenant-show', { name: 't0' });
  world.network.partition(world.a.hosts, world.b.hosts);
  for (const site of world.sites) {
    await copyAt(site.servers[0], ids);
    world.kill(site);
  }
  world.network.heal();
  const archive = fileURLToPath(world.archive.location);
  const [marker] = readdirSync(join(archive, markersPrefix, incarnation))
    .sort()
    .reverse();
  for (const id of ids)
    for (const path of [
      join(archive, tenantsPrefix, `copy${id}`, incarnationOf(id)),
      join(archive, markersPrefix, incarnationOf(id), marker),
    ]) {
      mkdirSync(dirname(path));
      writeFileSync(path, '');
    }
  const vouch = wrap(
    Vouching.prototype,
    it => it.check,
    async (real, id) => id >= firstId || real(id),
  );
  onTestFinished(applyPatches([vouch]));
}

const incarnationPrefix = '00000000-0000-4000-8000-0000000';
const incarnationOf = (id: number): string => `${incarnationPrefix}${id}`;

async function copyAt({ serving, config }: Server, ids: readonly number[]): Promise<void> {
  const { registry, replicas } = must(serving, 'a server').parts;
  const [original, sys] = [must(registry.replica('t0'), 't0').id, must(replicas.sys, 'sys')];
  const [name, incarnation] = ["'copy' || value", `'${incarnationPrefix}' || value`];
  const columns = {
    tenant: `${name}, ${incarnation}, status, create_time, page_bytes`,
    role: `revision, role, switchover_status, epoch, step,
      json_set(row, '$.tenant', ${name}, '$.incarnation', ${incarnation})`,
    ls: 'locality, previous_locality, primary_zone, arbitration',
    replica: 'value, node_id, t.type, dropping',
    cold: `value, json_set(record, '$.id', value, '$.number', value, '$.token', ${incarnation}), note`,
  };
  const store = must(sys.store, 'the tables');
  const dest = await store.archiveDest(original);
  await new SysSession(sys.replica.engine).transaction(async ({ run }) => {
    for (const [table, list] of Object.entries(columns))
      await run(
        `INSERT INTO __obs_${table} SELECT value, ${list} FROM __obs_${table} t, json_each(?)
         WHERE t.${table === 'tenant' ? 'id' : 'tenant_id'} = ?`,
        JSON.stringify(ids),
        original,
      );
  });
  if (dest !== null) await store.addArchiveDests(ids.map(id => [tenantId(id), dest]));
  showFiles(join(config.dataDirectory, 'tenants'), original, ids);
}

function showFiles(directory: string, original: number, ids: readonly number[]): void {
  const file = JSON.parse(readFileSync(join(directory, `${original}/replica.json`), 'utf8')) as ReplicaFile;
  const cold = must(file.cold, 'a cold mark');
  const copy = (id: number): Buffer => {
    const snapshot = cold.snapshot.replace(`"tenantId":${original}`, `"tenantId":${id}`);
    const own = { replicaId: id, tenant: { ...file.tenant, id }, cold: { ...cold, number: id, snapshot } };
    const text = JSON.stringify({ ...file, ...own });
    return Buffer.from(
      text.replaceAll(file.tenant.incarnation, incarnationOf(id)).replaceAll(/\bt0\b/g, `copy${id}`),
    );
  };
  const list = wrap(
    nodeDisk,
    it => it.list,
    async (real, path) => [...(await real(path)), ...(path === directory ? ids.map(String) : [])],
  );
  const read = wrap(
    nodeDisk,
    it => it.readFile,
    async (real, path) => {
      const id = Number(/(\d+)\/replica\.json$/.exec(path)?.[1]);
      return path.startsWith(directory) && id >= firstId ? copy(id) : real(path);
    },
  );
  onTestFinished(applyPatches([list, read]));
}
