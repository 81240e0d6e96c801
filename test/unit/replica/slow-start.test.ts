import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { unfitPriority } from '../../../src/palf/settings.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import { quickStartReplicasMax } from '../../../src/replica/limits.ts';
import { writeReplicaFile } from '../../../src/replica/replica-file.ts';
import { LeaderTerm } from '../../../src/replica/leader-term.ts';
import { SysTenant } from '../../../src/replica/sys-tenant.ts';
import { TenantReplica } from '../../../src/replica/tenant-replica.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import { TenantRegistry } from '../../../src/replica/tenant-registry.ts';
import { UserTenant } from '../../../src/replica/user-tenant.ts';

test('a server opens many replicas a few at a time, attracts no leaders meanwhile, and stores no such priority', async () => {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'obstandby-start-'));
  onTestFinished(() => rmSync(dataDirectory, { recursive: true }));
  const birth = { members: ['a'], learners: [] };
  const files = Array.from({ length: quickStartReplicasMax + 1 }, (_, n) => {
    const tenant = { id: 1_002 + n, name: `t${n}`, incarnation: 'i', createTime: 1, pageBytes: 4096 };
    return { replicaId: n, tenant, blockBytes: 65_536, priority: 0, birth, state: 'HERE', hasLog: false };
  });
  await Promise.all(files.map(file => writeReplicaFile(nodeDisk, dataDirectory, file)));
  const log = { onStateChanged: () => {}, onCommitted: () => {} };
  let [engines, enginesMax] = [0, 0];
  const engineAttempted = async () => {
    await setTimeout(20);
    engines -= 1;
  };
  const open = vi.spyOn(UserTenant, 'open').mockImplementation(async (_, record) => {
    engines += 1;
    enginesMax = Math.max(enginesMax, engines);
    return { log, record, replica: { engineAttempted } };
  });
  const registry = new TenantRegistry({ cluster: {}, disk: nodeDisk, dataDirectory });
  await registry.openAll();
  expect(enginesMax).toBeLessThanOrEqual(8);
  expect(open.mock.calls.map(([, , { priority }]) => priority >= unfitPriority)).toEqual(
    files.map(() => true),
  );
  expect(registry.replicas.map(({ file }) => file.priority)).toEqual(files.map(() => 0));
});

test('a term of the sys tenant can end while its server is still opening replicas', async () => {
  const tables = { close: vi.fn() };
  vi.spyOn(SysTables, 'open').mockResolvedValue(tables);
  const open = vi.spyOn(TenantReplica, 'open').mockResolvedValue({});
  const work = vi.fn();
  const replicasOpened = new Promise(() => {});
  await SysTenant.open({ host: { onFatal: expect.unreachable }, createUsers: vi.fn(), replicasOpened, work });
  const replica = {
    apply: { setDelay: vi.fn() },
    promote: vi.fn(),
    log: { state: () => ({ proposalId: 1 }) },
  };
  const term = new LeaderTerm('sys');
  const leadership = await open.mock.calls[0][0].lead(replica, term);
  term.end();
  await leadership.close();
  expect(work).not.toHaveBeenCalled();
  expect(tables.close).toHaveBeenCalled();
});
