/** Tenants from a template or a file, on whole sites that lose servers. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { parseTenantToken } from '../../../src/base/tenant-token.ts';
import { ClusterNode } from '../../../src/cluster/cluster-node.ts';
import { RootStore } from '../../../src/cluster/root/root-store.ts';
import { RootTenants } from '../../../src/cluster/root/root-tenants.ts';
import { RootTasks } from '../../../src/cluster/root/root-tasks.ts';
import { awaitsTenants } from '../../../src/cluster/topology.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { doubleHash } from '../../../src/mysql/scrambles.ts';
import { PalfCore } from '../../../src/palf/core.ts';
import { RoleTarget } from '../../../src/replica/leader/role-target.ts';
import { smallUploadBytesMax } from '../../../src/replica/limits.ts';
import { firstRow, withInternalSession, writeInternally } from '../../../src/sql/internal-session.ts';
import { readTenantDialect } from '../../../src/sql/native/tenant-dialect.ts';
import { usersWithPrefix } from '../../../src/sql/users.ts';
import { createTable } from '../clusters/clients.ts';
import { SimObserver } from '../clusters/observer.ts';
import { enable, protect, untilArmed } from '../clusters/protected-runs.ts';
import { succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { serveClients } from '../data-model/sites.ts';

const request = { name: 'acme', template: 't0', secret: 'a secret of this sign-up' };

const play = (options, script) =>
  new SiteRoles({ tenants: 1, hasArchive: false, ...options }, world => {
    world.scheduler.waitsForFiles = true;
    return script(world);
  }).run();

const signUp = (world, site, changes = {}) => world.call(site, 'tenant-sign-up', { ...request, ...changes });

const replicasOf = (site, name) =>
  site.servers.flatMap(({ serving }) => serving?.parts.registry.find(name) ?? []);
const engineOf = (site, name) => replicasOf(site, name).find(({ leadership }) => leadership !== null).engine;
const usersOf = (site, name) =>
  withInternalSession(engineOf(site, name), {}, session => usersWithPrefix(session, ''));

const votersOf = (world, name) =>
  replicasOf(world.a, name)
    .find(({ leadership }) => leadership !== null)
    ?.replica.log.state().config.members.length;

test('an empty tenant has its dialect and its root user as soon as it exists', () =>
  play({}, async world => {
    await world.call(world.a, 'tenant-create', { name: 'acme', dialect: 'sqlite' });
    expect(await readTenantDialect(engineOf(world.a, 'acme'))).toMatchObject({ dialect: 'sqlite' });
    expect(await usersOf(world.a, 'acme')).toMatchObject([{ name: 'root' }]);

    // Until 0.10: a server of 0.8.0 ignores the dialect or refuses it, and the command sets it afterwards.
    for (const server of world.a.servers) await serveClients(server, server.serving);
    const { createTenant } = RootTenants.prototype;
    const create = vi.spyOn(RootTenants.prototype, 'createTenant');
    onTestFinished(() => create.mockRestore());
    create.mockImplementationOnce(function (order) {
      return createTenant.call(this, { ...order, dialect: undefined });
    });
    create.mockRejectedValueOnce(new ObError('OBS_API_ARGUMENTS', { verb: 'tenant-create', problems: '' }));
    for (const name of ['ignored', 'refused', 'taken']) {
      await succeed(world.a, `tenant create ${name} --dialect sqlite`);
      expect(await readTenantDialect(engineOf(world.a, name))).toMatchObject({ dialect: 'sqlite' });
    }
  }));

test('a copy of a cold template has its rows, dialect and migrations, and only credentials of its own', () =>
  play({ cools: true }, async world => {
    const { a } = world;
    await world.call(a, 'tenant-token-create', { tenant: 't0', name: 'old' });
    await writeInternally(engineOf(a, 't0'), session =>
      firstRow(session, "CREATE TABLE __obs_migration AS SELECT 'first' AS name"),
    );
    const ofTemplate = await usersOf(a, 't0');
    await world.untilCold();

    const { token } = await signUp(world, a);
    const [app, root, ...others] = await usersOf(a, 'acme');
    expect([app.name, root.name, others]).toEqual(['__obs_token_app', 'root', []]);
    const verifier = doubleHash('mysql_native_password', parseTenantToken(token).secret);
    expect([...app.nativeHash]).toEqual([...verifier]);
    expect(root.nativeHash).toHaveLength(20);
    expect(ofTemplate.map(({ nativeHash }) => nativeHash)).not.toContainEqual(root.nativeHash);
    const engine = engineOf(a, 'acme');
    expect(await readTenantDialect(engine)).toMatchObject({ dialect: 'mysql' });
    const sql = 'SELECT name, id FROM __obs_migration, list';
    expect(await withInternalSession(engine, {}, session => firstRow(session, sql))).toEqual(['first', 1]);
  }));

test('only the same secret gets the token again, at either site, and a revoked token stays revoked', () =>
  play({}, async world => {
    const { a, b } = world;
    await expect(signUp(world, b)).rejects.toMatchObject({ code: 'OBS_SIGN_UP_NOT_PRIMARY' });
    await expect(signUp(world, a, { template: 'sys' })).rejects.toMatchObject({
      code: 'OBS_SERVER_TENANT_NAME',
    });
    const both = await Promise.allSettled([signUp(world, a), signUp(world, a)]);
    expect(both.flatMap(({ reason }) => reason?.code ?? [])).toEqual(['OBS_SERVER_TENANT_BUSY']);
    const first = both.find(({ status }) => status === 'fulfilled').value;
    for (const other of [{ secret: 'the secret of another caller' }, { name: 't0' }, { template: 'acme' }])
      await expect(signUp(world, a, other)).rejects.toMatchObject({ code: 'OBS_SERVER_TENANT_EXISTS' });

    await world.call(a, 'tenant-token-revoke', { tenant: 'acme', name: 'app' });
    expect(await signUp(world, a)).toEqual(first);
    expect(await world.call(a, 'tenant-token-list', { tenant: 'acme' })).toEqual([]);
    expect(JSON.stringify(await world.call(a, 'event-list', {}))).not.toContain(request.secret);

    world.names.push('acme');
    await world.untilAll(b, 'follow', ({ standby }) => standby?.syncStatus === 'NORMAL');
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    expect(await signUp(world, b)).toEqual(first);
  }));

test('a branch has the rows of its time, takes writes, and has only credentials of its own', () =>
  play({ hasArchive: true, sizes: [3, 1] }, async world => {
    const { a } = world;
    const rowsOf = async name =>
      (
        await withInternalSession(engineOf(a, name), {}, each => firstRow(each, 'SELECT count(*) FROM list'))
      )[0];
    await world.call(a, 'tenant-token-create', { tenant: 't0', name: 'old' });
    await world.call(a, 'backup', { name: 't0' });
    await world.mustWrite(a, 't0');
    const [untilScn, rows] = [engineOf(a, 't0').state().readableScn, await rowsOf('t0')];
    await writeInternally(engineOf(a, 't0'), session => firstRow(session, 'DELETE FROM list'));

    const first = await signUp(world, a, { untilScn });
    expect([rows > 0, await rowsOf('acme'), await rowsOf('t0')]).toEqual([true, rows, 0]);
    expect((await usersOf(a, 'acme')).map(({ name }) => name)).toEqual(['__obs_token_app', 'root']);
    expect(votersOf(world, 'acme')).toBe(3);
    await world.mustWrite(a, 'acme');
    expect(await signUp(world, a, { untilScn })).toEqual(first);
    for (const other of [{}, { untilScn: untilScn + 1 }])
      await expect(signUp(world, a, other)).rejects.toMatchObject({ code: 'OBS_SERVER_TENANT_EXISTS' });

    for (const outside of [1, untilScn + 86_400e6])
      await expect(signUp(world, a, { name: 'other', untilScn: outside })).rejects.toMatchObject({
        code: expect.stringMatching(/^OBS_ARCHIVE_/),
      });
    await signUp(world, a, { name: 'other', untilScn: engineOf(a, 't0').state().readableScn });
    expect(await rowsOf('other')).toBe(0);
  }));

test('a template without an archive gives no branch', () =>
  play({}, world =>
    expect(signUp(world, world.a, { untilScn: 1 })).rejects.toMatchObject({
      code: 'OBS_ARCHIVE_NOT_CONFIGURED',
    }),
  ));

test('from its first promotion, an automatic failover awaits tenants until it has their sign-up token', () =>
  play({ hasArchive: true, sizes: [1, 3] }, async world => {
    const { a, b, scheduler } = world;
    new SimObserver(scheduler);
    await world.call(a, 'token-create', { name: 'backend', scope: 'sign-up', template: 't0' });
    await protect(world, 'maximum-availability');
    await enable(world);
    await untilArmed(world, b);
    const servers = b.servers.map(({ serving }) => serving.parts);
    const awaits = ({ control }) => awaitsTenants(control.node.topology);
    const hasToken = async () => (await servers[0].tokens.list()).length > 0;
    expect([servers.some(awaits), await hasToken()]).toEqual([false, false]);
    world.kill(a);
    while (!replicasOf(b, 't0').some(({ engine }) => engine.leads)) await scheduler.sleep(5);
    // A sign-up asks every server, and goes on while one gives a transient error.
    expect(servers.some(awaits)).toBe(true);
    while (servers.some(awaits)) await scheduler.sleep(1);
    expect(await hasToken()).toBe(true);
  }));

/** Adopts a file that `sql` has filled. */
async function adopt(world, name, sql) {
  const path = join(world.directory, `${name}.db`);
  new Database(path).exec(`${sql}; PRAGMA journal_mode = WAL`).close();
  const bytes = readFileSync(path);
  const { staging } = world.a.servers.find(({ serving }) => serving !== null).serving.parts.transfers;
  const upload = await staging.beginUpload(bytes.length);
  await staging.append(upload.id, 0, bytes);
  await world.call(world.a, 'tenant-adopt', { name, upload });
}

const largeFile = `PRAGMA page_size = 1024; ${createTable}; CREATE TABLE pad AS SELECT zeroblob(${smallUploadBytesMax})`;

test('a small file is born with all its replicas, whatever its header says', () =>
  play({ sizes: [3, 1] }, async world => {
    const changes = vi.spyOn(LogStream.prototype, 'changeConfig');
    onTestFinished(() => changes.mockRestore());
    const headers = {
      tiny: 'PRAGMA page_size = 512',
      wide: "PRAGMA page_size = 65536; PRAGMA encoding = 'UTF-16be'",
      shrinking: 'PRAGMA auto_vacuum = FULL',
    };
    for (const [name, header] of Object.entries(headers)) {
      await adopt(world, name, `${header}; ${createTable}; CREATE TABLE word AS SELECT 'über' AS text`);
      expect(votersOf(world, name)).toBe(3);
      expect(await readTenantDialect(engineOf(world.a, name))).toMatchObject({ dialect: 'sqlite' });
      await world.mustWrite(world.a, name);
      await world.scheduler.sleep(2_000);
      for (const { engine } of replicasOf(world.a, name)) {
        const sql =
          'SELECT text, (SELECT count(*) FROM list), integrity_check FROM word, pragma_integrity_check';
        const request = { sql, parameters: [], rowsMax: 2, weak: true };
        const { rows } = await withInternalSession(engine, {}, session => session.execute(request));
        expect(rows, name).toEqual([['über', 1, 'ok']]);
      }
    }
    expect(changes).not.toHaveBeenCalled();
  }));

test.for(['demote', 'promote'])('a sign-up whose leader moves as it is about to %s succeeds', step =>
  play({ sizes: [3, 1] }, async world => {
    const { a } = world;
    const real = RoleTarget.prototype[step];
    let isMoved = false;
    const demotions = vi.spyOn(RoleTarget.prototype, 'demote');
    const spy = vi.spyOn(RoleTarget.prototype, step).mockImplementation(async function () {
      if (!isMoved && demotions.mock.calls.length > 0) {
        isMoved = true;
        const { log, replica } = replicasOf(a, 'acme').find(({ leadership }) => leadership !== null);
        await log.transfer(replica.otherMembers[0]);
      }
      return real.call(this);
    });
    onTestFinished(() => [spy, demotions].forEach(each => each.mockRestore()));
    await signUp(world, a);
    expect(isMoved).toBe(true);
    await world.mustWrite(a, 'acme');
    const count = session => firstRow(session, 'SELECT count(*) FROM list');
    expect(await withInternalSession(engineOf(a, 'acme'), {}, count)).toEqual([2]);
  }),
);

test('with one of three servers down, a new tenant has two voters at once, and the third later', () =>
  play({ sizes: [3, 1] }, async world => {
    const { a } = world;
    await signUp(world, a, { name: 'early' });
    expect(votersOf(world, 'early')).toBe(3);

    // The server dies when a large copy has one replica, and nobody knows of its death yet.
    let victim;
    const { start } = RootTasks.prototype;
    const spy = vi.spyOn(RootTasks.prototype, 'start');
    function killFirst(job) {
      victim = a.servers.findLast(
        ({ serving: { parts } }) =>
          parts.registry.find('acme') === undefined && !parts.replicas.sys.replica.leads,
      );
      victim.kill();
      start.call(this, job);
    }
    onTestFinished(() => spy.mockRestore());
    await adopt(world, 'large', largeFile);
    spy.mockImplementationOnce(killFirst);
    for (const template of ['large', 't0']) {
      if (template === 't0') {
        victim.start();
        await world.scheduler.sleep(15_000);
        victim.kill();
      }
      await expect(signUp(world, a, { template })).rejects.toMatchObject({ code: 'OBS_ADOPT_REPLICAS' });
    }
    await world.scheduler.sleep(15_000);
    await signUp(world, a);
    await adopt(world, 'file', largeFile);

    const names = ['acme', 'file'];
    for (const name of names) {
      expect(replicasOf(a, name), name).toHaveLength(2);
      expect(votersOf(world, name), name).toBe(2);
      await world.mustWrite(a, name);
    }
    const leader = a.servers.find(({ serving }) => serving?.parts.registry.find('file').leadership);
    victim.start();
    for (const name of names)
      await world.eventually(`${name} has three voters`, async () => votersOf(world, name) === 3);
    await world.scheduler.sleep(5_000);
    leader.kill();
    for (const name of names) {
      await world.mustWrite(a, name);
      expect(await world.missing(a, name)).toEqual([]);
    }
  }));

test('a sign-up that a crash has interrupted gets no standby, and its repetition does', () =>
  play({}, async world => {
    const { a, b, scheduler } = world;
    const crashed = Promise.withResolvers();
    vi.spyOn(RootStore.prototype, 'alterLocality').mockImplementationOnce(() => {
      crashed.resolve();
      return new Promise(() => {});
    });
    vi.spyOn(RootTenants.prototype, 'removeHalfMade').mockResolvedValue();
    onTestFinished(() => void vi.restoreAllMocks());
    void signUp(world, a).catch(() => {});
    await crashed.promise;
    world.kill(a);
    await world.start(a);
    await scheduler.sleep(5_000);
    // A server that is still starting has no topology, and reports what its replicas say.
    const starting = vi.spyOn(ClusterNode.prototype, 'freshTopology').mockResolvedValue(null);
    const { registry } = a.servers[0].serving.parts;
    registry.want(registry.replica('acme').id, 'owed');
    await scheduler.sleep(20_000);
    expect(replicasOf(a, 'acme')).toHaveLength(1);
    expect(replicasOf(b, 'acme')).toHaveLength(0);
    starting.mockRestore();
    await signUp(world, a);
    await world.eventually('b has a standby', async () => replicasOf(b, 'acme').length === 1);
  }));

/** A follower rejects the tenant's `nth` entry, because it has made a promise to another candidate. */
function deposeAtEntry(site, name, nth) {
  const [{ step }, { append }] = [PalfCore.prototype, LogStream.prototype];
  const fault = { entries: 0, isDue: false, core: null, hasHappened: false };
  LogStream.prototype.append = function (entry) {
    const isOfTenant = replicasOf(site, name).some(({ log }) => log === this);
    fault.isDue = isOfTenant && (fault.entries += 1) === nth;
    return append.call(this, entry);
  };
  PalfCore.prototype.step = function (input, ...rest) {
    if (fault.isDue) fault.core ??= this;
    if (this !== fault.core || input.message?.kind !== 'ack' || fault.hasHappened)
      return step.call(this, input, ...rest);
    fault.hasHappened = true;
    const { proposal } = input.message;
    return step.call(
      this,
      { ...input, message: { kind: 'reject', proposal, promised: proposal + 1 } },
      ...rest,
    );
  };
  return () => {
    LogStream.prototype.append = append;
    PalfCore.prototype.step = step;
    return fault.hasHappened;
  };
}

const waysToCreate = {
  'a sign-up': (world, name) => signUp(world, world.a, { name }),
  'a creation': (world, name) => world.call(world.a, 'tenant-create', { name }),
  'an adoption': (world, name) => adopt(world, name, 'CREATE TABLE small (id INTEGER PRIMARY KEY)'),
};

test.for(Object.keys(waysToCreate))('%s succeeds if its first leader is deposed at any entry', way =>
  play({ sizes: [3, 1] }, async world => {
    const { a } = world;
    const failures = [];
    let nth = 0;
    for (let isDeposed = true; isDeposed;) {
      nth += 1;
      const name = `acme${nth}`;
      const restore = deposeAtEntry(a, name, nth);
      await waysToCreate[way](world, name).catch(error => failures.push(`entry ${nth}: ${error.code}`));
      isDeposed = restore();
    }
    expect(failures.join(', ')).toBe('');
    expect(nth).toBeGreaterThan(2);
  }),
);
