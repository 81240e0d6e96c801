/**
 * The root service's store: role rows change by compare-and-set together with their journal, secrets are
 * sealed.
 */
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { followersMax, roleJournalsMax } from '../../../src/base/limits.ts';
import { roleEpoch, type TenantId, wallMicros } from '../../../src/base/scalars.ts';
import { SiteStore } from '../../../src/ops/site/site-store.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { newPrimaryRow, type RoleRow } from '../../../src/role/row.ts';
import type { JournalEntry } from '../../../src/role/steps.ts';
import { SecretBox } from '../../../src/rpc/secret-box.ts';
import { GroupTable } from '../../../src/sys/group-table.ts';
import { SysRoleStore } from '../../../src/sys/role-store.ts';
import { runSysCall } from '../../../src/sys/calls.ts';
import { sysMigrations } from '../../../src/sys/sys-schema.ts';
import { SysSession } from '../../../src/sys/sys-session.ts';
import type { SysStore } from '../../../src/sys/sys-store.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import { DirectEngine } from '../../support/direct-engine.ts';

const key = new Uint8Array(32).fill(7);
const opened: DirectEngine[] = [];

afterEach(async () => {
  for (const engine of opened.splice(0)) await engine.close();
});

async function openStore(engine = new DirectEngine()): Promise<{ store: SysTables; engine: DirectEngine }> {
  opened.push(engine);
  return { store: await SysTables.open(engine.engine, new SecretBox(key, nodeRandom)), engine };
}

async function withTenant(store: SysStore, name = 'shop'): Promise<{ id: TenantId; row: RoleRow }> {
  const createTime = wallMicros(5);
  const { id } = await store.addTenant({ name, incarnation: 'i-1', createTime, pageBytes: 4096 });
  const row = newPrimaryRow({ tenant: name, incarnation: 'i-1', site: 'A' }, createTime);
  await store.insertRole(id, row);
  return { id, row };
}

const entry = (step: JournalEntry['step'], state: JournalEntry['state']): JournalEntry => ({
  operationId: 'op-1',
  kind: 'switchover',
  site: 'A',
  step,
  state,
  detail: '',
  startTime: wallMicros(1),
  endTime: null,
});

test('a role row comes back as it was stored, and a change by compare-and-set is the new row', async () => {
  const { store } = await openStore();
  const { id, row } = await withTenant(store);
  const roles = store.roleStore(id, () => {});
  expect(await roles.load()).toEqual(row);
  const next = { ...row, revision: 2, epoch: roleEpoch(2) };
  expect(await roles.compareAndSet(row, next, [])).toEqual({ stored: true, row: next });
  expect(await roles.load()).toEqual(next);
});

test('a change that reasoned about an older row is refused with the row that is there, its journal unwritten', async () => {
  const { store } = await openStore();
  const { id, row } = await withTenant(store);
  const roles = store.roleStore(id, () => {});
  const winner = { ...row, revision: 2, epoch: roleEpoch(3) };
  const loser = { ...row, revision: 2, epoch: roleEpoch(2) };
  const answers = await Promise.all([
    roles.compareAndSet(row, winner, [entry('T0', 'done')]),
    roles.compareAndSet(row, loser, [entry('T1', 'done')]),
  ]);
  expect(answers.map(({ stored }) => stored)).toEqual([true, false]);
  expect(answers[1]?.row).toEqual(winner);
  expect((await roles.readJournal('op-1')).map(({ step }) => step)).toEqual(['T0']);
});

test('of several copies of a tenant, only one begins a switchover on a seal', async () => {
  const { store } = await openStore();
  const [first, second, third] = await Promise.all(['a', 'b', 'c'].map(name => withTenant(store, name)));
  const set = ({ id }: typeof first, from: RoleRow, change: object) =>
    store
      .roleStore(id, () => {})
      .compareAndSet(from, { ...from, ...change, revision: from.revision + 1 }, []);
  const begin = (copy: typeof first, operationId: string) =>
    set(copy, copy.row, {
      switchoverStatus: 'PREPARE SWITCHING TO PRIMARY',
      operation: { id: operationId, kind: 'to-primary', seal: { operationId } },
    });
  const refusal = { code: 'OBS_ROLE_NOT_GRANTED', hint: expect.stringContaining('obstandby history a') };
  const [{ row: begun }] = await Promise.all([
    begin(first, 'op-1'),
    expect(begin(second, 'op-1')).rejects.toMatchObject(refusal),
  ]);
  const ended = { switchoverStatus: 'NORMAL', operation: null };
  const { row } = await set(first, begun, { ...ended, opening: { operationId: 'op-1' } });
  await expect(begin(second, 'op-1')).rejects.toMatchObject(refusal);
  await set(first, row, { cancelled: ['op-2'] });
  await expect(begin(second, 'op-2')).rejects.toMatchObject(refusal);
  expect(await store.roleStore(second.id, () => {}).load()).toEqual(second.row);
  expect(await begin(third, 'op-3')).toMatchObject({ stored: true });
});

test('a copy cannot cancel a switchover on which another copy may open', async () => {
  const { store } = await openStore();
  const [target, other] = await Promise.all(['a', 'b'].map(name => withTenant(store, name)));
  let { row } = target;
  const standby = { role: 'STANDBY', switchoverStatus: 'NORMAL', operation: null, opening: null };
  const setTarget = async (change: object) => {
    const next = { ...row, ...standby, ...change, revision: row.revision + 1 };
    ({ row } = await store.roleStore(target.id, () => {}).compareAndSet(row, next, []));
  };
  const cancel = () =>
    store
      .roleStore(other.id, () => {})
      .compareAndSet(other.row, { ...other.row, revision: other.row.revision + 1, cancelled: ['op-1'] }, []);
  const preparing = {
    switchoverStatus: 'PREPARE SWITCHING TO PRIMARY',
    operation: { id: 'op-1', kind: 'switchover', seal: null },
  };
  for (const state of [
    preparing,
    { switchoverStatus: 'SWITCHING TO PRIMARY', opening: { operationId: 'op-1' } },
    { role: 'PRIMARY', opening: { operationId: 'op-2' } },
    { switchoverStatus: 'FLASHBACK', operation: { id: 'op-2', kind: 'activate' } },
  ]) {
    await setTarget(state);
    await expect(cancel()).rejects.toMatchObject({
      code: 'OBS_ROLE_ROLLBACK_REFUSED',
      hint: expect.stringContaining('obstandby history a'),
    });
  }
  await setTarget(preparing);
  await setTarget({ ...preparing, operation: { id: 'op-1', kind: 'undo' }, cancelled: ['op-1'] });
  expect(await cancel()).toMatchObject({ stored: true });
});

test('the concurrent role changes of 40 tenants take four statements, and each has its own result', async () => {
  const { store, engine } = await openStore();
  const tenants = await Promise.all(Array.from({ length: 40 }, (_, n) => withTenant(store, `t${n}`)));
  const opening = vi.spyOn(engine.engine, 'openSession');
  const session = new SysSession(engine.engine);
  const executed = vi.spyOn(opening.mock.results[0].value, 'execute');
  const outcomes = await Promise.all(
    tenants.map(({ id, row }, n) =>
      new SysRoleStore(session, id, () => {}).compareAndSet(
        n === 7 ? { ...row, revision: 9 } : row,
        { ...row, revision: 10 },
        [{ ...entry('T0', 'done'), detail: row.tenant }],
      ),
    ),
  );
  expect(executed).toHaveBeenCalledTimes(4);
  for (const [n, { id, row }] of tenants.entries()) {
    const roles = store.roleStore(id, () => {});
    const now = n === 7 ? row : { ...row, revision: 10 };
    expect([outcomes[n], await roles.load()]).toEqual([{ stored: n !== 7, row: now }, now]);
    expect(await roles.readJournal('op-1')).toMatchObject(n === 7 ? [] : [{ detail: row.tenant }]);
  }
});

test('a step journaled again keeps its place and shows its newest state', async () => {
  const { store } = await openStore();
  const { id } = await withTenant(store);
  const roles = store.roleStore(id, () => {});
  await roles.writeJournal([entry('T0', 'done'), entry('T1', 'running')]);
  await roles.writeJournal([entry('O3', 'running')]);
  await roles.writeJournal([entry('T1', 'done')]);
  const journal = await roles.readJournal('op-1');
  expect(journal.map(({ step, state }) => `${step} ${state}`)).toEqual(['T0 done', 'T1 done', 'O3 running']);
  expect(await roles.readJournal('op-2')).toEqual([]);
  const last = { ...entry('O4', 'done'), detail: 'a "quoted" \\ \u0000 é' };
  await roles.writeJournal([entry('O4', 'running'), entry('O1', 'done'), last]);
  expect((await roles.readJournal('op-1')).slice(3)).toEqual([last, entry('O1', 'done')]);
});

test('the journals of the newest operations are kept, those of older ones go', async () => {
  const { store } = await openStore();
  const { id } = await withTenant(store);
  const roles = store.roleStore(id, () => {});
  const operations = Array.from({ length: roleJournalsMax + 2 }, (_, index) => `op-${index}`);
  await roles.writeJournal(operations.map(operationId => ({ ...entry('T0', 'done'), operationId })));
  expect(await roles.readJournal('op-0')).toEqual([]);
  expect(await roles.readJournal('op-1')).toEqual([]);
  expect(await roles.readJournal('op-2')).toHaveLength(1);
  expect(await roles.readJournal(operations.at(-1) ?? '')).toHaveLength(1);
});

test('the beginning of a step is announced once it is durable, and only then', async () => {
  const { store } = await openStore();
  const { id, row } = await withTenant(store);
  const begun: string[] = [];
  const roles = store.roleStore(id, step => begun.push(step));
  const next: RoleRow = { ...row, revision: 2, step: 'B2' };
  await roles.compareAndSet(row, next, []);
  await roles.compareAndSet(row, { ...row, revision: 2, step: 'O6' }, []);
  expect(begun).toEqual(['B2']);
});

test('the store opens again on its tables and finds what it had', async () => {
  const { store, engine } = await openStore();
  const { id, row } = await withTenant(store);
  await store.close();
  const { store: again } = await openStore(engine);
  expect(await again.roleStore(id, () => {}).load()).toEqual(row);
  expect((await again.tenants()).map(({ name }) => name)).toEqual(['shop']);
});

test('tables of a newer version are refused, and left as they are', async () => {
  const { store, engine } = await openStore();
  await withTenant(store);
  await store.close();
  const session = engine.engine.openSession({ internal: true });
  await session.execute({
    sql: 'INSERT INTO __obs_version (version) VALUES (999)',
    parameters: [],
    rowsMax: 1,
  });
  const opening = openStore(engine);
  await expect(opening).rejects.toMatchObject({
    code: 'OBS_SERVER_FORMAT_NEWER',
    message: expect.stringMatching(
      /sys tenant has format version 999; this release supports versions up to \d/,
    ) as string,
  });
  const versions = await session.execute({
    sql: 'SELECT count(*) FROM __obs_version',
    parameters: [],
    rowsMax: 1,
  });
  expect(versions).toMatchObject({ kind: 'rows', rows: [[sysMigrations.length + 1]] });
});

test('a sealed secret opens under its own key and context alone', () => {
  const box = new SecretBox(key, nodeRandom);
  const sealed = box.seal('s3 key', 'archive 1002');
  expect(box.open(sealed, 'archive 1002')).toBe('s3 key');
  expect(Buffer.from(sealed).includes('s3 key')).toBe(false);
  expect(() => box.open(sealed, 'archive 1003')).toThrow();
  expect(() => new SecretBox(new Uint8Array(32), nodeRandom).open(sealed, 'archive 1002')).toThrow();
  const flipped = Uint8Array.from(sealed);
  flipped[20] = (flipped[20] ?? 0) ^ 1;
  expect(() => box.open(flipped, 'archive 1002')).toThrow();
});

test('so many sites follow a tenant and no more; who is known is kept, and may move', async () => {
  const { store } = await openStore();
  const { id } = await withTenant(store);
  const other = await store.addTenant({
    name: 'other',
    incarnation: 'i-2',
    createTime: wallMicros(5),
    pageBytes: 4096,
  });
  const follower = (site: string, port = 1) => ({
    site,
    address: `10.0.0.1:${port}`,
    route: {
      addresses: [{ host: '10.0.0.1', port }],
      tenant: 'shop',
      credential: { kind: 'password' as const, user: 'root', password: '' },
    },
  });
  for (let count = 0; count < followersMax; count += 1)
    await store.rememberFollower(id, follower(`s${count}`));
  await expect(store.rememberFollower(id, follower('one more'))).rejects.toMatchObject({
    code: 'OBS_SERVER_FOLLOWERS_FULL',
  });
  await store.rememberFollower(id, follower('s3', 2));
  await store.rememberFollower(other.id, follower('one more'));
  const known = await store.followers(id);
  expect(known).toHaveLength(followersMax);
  expect(known.find(({ site }) => site === 's3')?.address).toBe('10.0.0.1:2');
  await store.forgetFollower(id, 's0');
  await store.rememberFollower(id, follower('one more'));
  expect((await store.followers(id)).map(({ site }) => site)).toContain('one more');
});

test('a call that comes after the leadership has ended is sent to the next leader', async () => {
  const { store } = await openStore();
  const { id } = await withTenant(store);
  await store.close();
  await expect(store.followers(id)).rejects.toMatchObject({ code: 'OBS_TENANT_NOT_LEADER' });
});

test('role summaries give the role of each tenant after an id, and whether it has a protection mode', async () => {
  const { store } = await openStore();
  const { id, row } = await withTenant(store);
  const { switchoverStatus } = row;
  await store.insertRole(id + 1, { ...row, role: 'RESTORE', protection: { mode: 'bounded-rpo' } });
  expect(await store.roleSummaries(1)).toEqual([
    { id, role: row.role, switchoverStatus, isProtected: false },
    { id: id + 1, role: 'RESTORE', switchoverStatus, isProtected: true },
  ]);
  expect(await store.roleSummaries(id + 1)).toEqual([]);
});

test('one query finds the enabled archives of all tenants but the settled standbys', async () => {
  const { store } = await openStore();
  const changing = { role: 'STANDBY', switchoverStatus: 'SWITCHING TO PRIMARY' };
  const kinds = {
    primary: {},
    cold: {},
    stopped: {},
    standby: { role: 'STANDBY', switchoverStatus: 'NORMAL' },
    changing,
  };
  const ids = {};
  for (const [name, change] of Object.entries(kinds)) {
    const { id, row } = await withTenant(store, name);
    ids[name] = id;
    await store.insertRole(id, { ...row, ...change });
    await store.setArchiveDest(id, { location: `file:///${name}`, enabled: name !== 'stopped' });
  }
  const queries = vi.spyOn(SysSession.prototype, 'query');
  onTestFinished(() => queries.mockRestore());
  expect(await store.primaryArchives([ids.cold])).toEqual([
    { id: ids.primary, location: 'file:///primary' },
    { id: ids.changing, location: 'file:///changing' },
  ]);
  expect(queries).toHaveBeenCalledTimes(1);
});

test('the site store reads the stored role and epoch of every tenant', async () => {
  const { store, engine } = await openStore();
  const { id, row } = await withTenant(store);
  const { role, switchoverStatus } = row;
  await store.insertRole(id + 1, { ...row, epoch: 4, protection: { mode: 'bounded-rpo' } });
  const site = new SiteStore(new SysSession(engine.engine), new SecretBox(key, nodeRandom));
  expect([...(await site.roles())]).toEqual([
    [id, { role, switchoverStatus, roleEpoch: 1, awaitsHandover: false, isProtected: false }],
    [id + 1, { role, switchoverStatus, roleEpoch: 4, awaitsHandover: false, isProtected: true }],
  ]);
  await site.close();
});

test('the journal of a role change remembers which tenants were dormant', async () => {
  const { engine } = await openStore();
  const open = () =>
    new SiteStore(new SysSession(engine.engine), new SecretBox(key, nodeRandom), null, () => true);
  const [before, after] = [open(), open()];
  const entry = { name: 'a', incarnation: 'one', epoch: 1 };
  const journal = { tenants: [entry, { ...entry, name: 'b', wasDormant: true }] };
  await before.update(() => ({ journal }));
  await after.load();
  expect(after.state.journal).toEqual(journal);
  await Promise.all([before.close(), after.close()]);
});

test('the last contacts of many standbys are stored by one statement, and the later one of a tenant wins', async () => {
  const { store, engine } = await openStore();
  const { id } = await withTenant(store);
  const endAt = (lsn: number) => ({ lsn, scn: 2, wall: 3, epoch: 1 });
  const execute = vi.spyOn(SysSession.prototype, 'run');
  onTestFinished(() => execute.mockRestore());
  const others = Array.from({ length: 300 }, (_, index) => store.setSourceEnd(id + 1 + index, endAt(index)));
  await Promise.all([...others, store.setSourceEnd(id, endAt(7)), store.setSourceEnd(id, endAt(8))]);
  expect(execute).toHaveBeenCalledOnce();
  expect((await store.startState(id)).sourceEnd).toEqual(endAt(8));
  const rows = await new SysSession(engine.engine).query('SELECT tenant_id FROM __obs_source_end');
  expect(rows).toHaveLength(301);
});

test('the rows of a group change together, and sys has a marker until the last has gone', async () => {
  const { store, engine } = await openStore();
  const session = new SysSession(engine.engine);
  const table = new GroupTable(session);
  const [ids, rows] = [[], []];
  for (const name of ['orders', 'payments']) {
    const identity = { incarnation: `i-${name}`, pageBytes: 4096 };
    const { id } = await store.addTenant({ ...identity, name, createTime: wallMicros(5) });
    await store.updateTenant(id, { ...identity, status: 'NORMAL' });
    await store.insertRole(id, newPrimaryRow({ ...identity, tenant: name, site: 'A' }, wallMicros(5)));
    ids.push(id);
    rows.push(await store.role(id));
  }
  const isMarked = async () =>
    (await session.query('SELECT max(version) AS top FROM __obs_version'))[0].top > sysMigrations.length;
  const joining = rows.map(row => ({
    expected: row,
    next: { ...row, revision: 2, group: { name: 'shop' } },
    journal: [],
  }));

  expect(await table.store([joining[0], { ...joining[1], expected: { ...rows[1], revision: 9 } }])).toBe(
    false,
  );
  expect([await table.rows(null), await isMarked()]).toEqual([[], false]);

  expect(await table.store(joining)).toBe(true);
  expect([await table.rows('shop'), await isMarked()]).toEqual([joining.map(({ next }) => next), true]);
  expect(await runSysCall(store, 'unitState', [ids[0], true, true, false])).toMatchObject({ isMember: true });
  await (await SysTables.open(engine.engine, new SecretBox(key, nodeRandom))).close();

  await table.store([{ expected: joining[0].next, next: { ...rows[0], revision: 3 }, journal: [] }]);
  expect(await isMarked()).toBe(true);
  await store.removeTenant(ids[1]);
  expect(await isMarked()).toBe(false);
  await table.close();
});

test.each([
  ['0.2.0', 1],
  ['0.3.0', 0],
])(
  'a site that comes from release %s keeps its binding of numbers at every start',
  async (release, count) => {
    const { store, engine } = await openStore();
    await withTenant(store);
    const session = new SysSession(engine.engine);
    if (release === '0.2.0') await session.run('DROP TABLE __obs_waiver');
    for (let start = 0; start < 2; start++) {
      await SysTables.open(engine.engine, new SecretBox(key, nodeRandom));
      expect(await session.query("SELECT 1 FROM __obs_parameter WHERE name = 'binds_integers'")).toHaveLength(
        count,
      );
    }
  },
);
