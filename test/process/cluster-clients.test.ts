/**
 * Stock clients before a cluster: what a follower tells them, what it reads for them, and what becomes of
 * their connections when roles move; a leader that two operators move at once; servers whose clocks are an
 * hour apart, or jump by one; a standby that is a cluster too.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { exitCodes } from '../../src/cli/exit-codes.ts';
import { Ledger } from '../../src/lab/ledger.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { obstandby } from '../support/command.ts';
import { isPresent } from '../support/requirement.ts';
import {
  anotherLeader,
  expectEqualReplicas,
  expectNothingLost,
  othersThan,
  queryAt,
  withCluster,
} from '../support/test-cluster.ts';
import { credentials, password, tenant } from '../support/two-sites.ts';
import { deadlineMs, until } from '../support/wait.ts';

const hourMs = 3_600_000;
const run = promisify(execFile);

const mysql = async (server: LocalSite, text: string): Promise<string> => {
  const connection = ['-h127.0.0.1', `-P${server.sqlPort}`, `-u${credentials.user}`, '-N', '-B'];
  const env = { ...process.env, MYSQL_PWD: password };
  return (await run('mysql', [...connection, '-e', text], { env })).stdout;
};

test.skipIf(!isPresent('mysql command line', ['mysql']))(
  'the mysql command line at a follower is told where the leader is, and may read what is a little old',
  async () => {
    await withCluster({}, async found => {
      const { cluster } = found;
      const leader = await cluster.leaderOf(tenant);
      const follower = must(othersThan(cluster, leader)[0], 'a follower');
      await mysql(
        leader,
        "CREATE TABLE note (n INT PRIMARY KEY, text VARCHAR(20)); INSERT INTO note VALUES (1, 'one')",
      );
      const elsewhere = `ERROR 4038 (HY000) at line 1: tenant ${tenant} is not led by this server; its leader serves clients at ${leader.addresses.sqlAddress}`;
      await expect(mysql(follower, "INSERT INTO note VALUES (2, 'two')")).rejects.toThrow(elsewhere);
      await expect(mysql(follower, 'SELECT * FROM note')).rejects.toThrow(elsewhere);
      await expect(mysql(follower, 'BEGIN; SELECT * FROM note')).rejects.toThrow('ERROR 4038');
      const weak = "SET ob_read_consistency = 'WEAK'; SELECT text FROM note";
      await until(
        'the follower has it',
        () => mysql(follower, weak),
        text => text === 'one\n',
      );
      await expect(
        mysql(follower, "SET ob_read_consistency = 'WEAK'; INSERT INTO note VALUES (2, 'two')"),
      ).rejects.toThrow('ERROR 4038');
      expect(await mysql(leader, 'SELECT * FROM note')).toBe('1\tone\n');
      await expectNothingLost(found);
    });
  },
);

test('two operators who move the leader to two servers at once leave one leader, and nothing is lost', async () => {
  await withCluster({}, async found => {
    const { cluster, ledger } = found;
    for (let round = 0; round < 2; round += 1) {
      const leader = await cluster.leaderOf(tenant);
      const targets = othersThan(cluster, leader);
      const moved = await Promise.all(
        targets.map(target =>
          obstandby(target, 'tenant', 'transfer-leader', tenant, '--to', cluster.addressOf(target)),
        ),
      );
      // One of them may be told that it came second; both may be done, one after the other.
      for (const answer of moved.filter(({ exitCode }) => exitCode !== 0))
        expect(answer).toMatchObject({
          exitCode: exitCodes.failed,
          body: { error: { code: 'OBS_LOCALITY_LEADER_NOT_MOVED' } },
        });
      expect(moved.some(({ exitCode }) => exitCode === 0)).toBe(true);
      await ledger.nextAcknowledgement(deadlineMs);
      const leads = await until(
        'somebody is known to lead',
        async () => [...(await cluster.replicasOf(tenant)).values()].filter(({ role }) => role === 'LEADER'),
        ({ length }) => length > 0,
      );
      expect(leads).toHaveLength(1);
    }
    await expectNothingLost(found);
  });
});

test('servers whose clocks are an hour apart agree all the same', async () => {
  await withCluster(
    {
      prepare: servers => {
        for (const [index, server] of servers.entries())
          server.setEnvironment('NODE_OPTIONS', shiftedClock((index - 1) * hourMs));
      },
    },
    async found => {
      const { cluster, ledger } = found;
      const scns: number[] = [];
      // Each leads once: the SCN goes forward, whatever the clock of the next leader says.
      for (let round = 0; round < 3; round += 1) {
        const leader = await cluster.leaderOf(tenant);
        const { log } = await leader.api.call('tenant-show', { name: tenant });
        scns.push(log.endScn);
        await leader.kill();
        await ledger.nextAcknowledgement(deadlineMs);
        await anotherLeader(cluster, leader);
        await leader.start();
      }
      expect(scns).toEqual(scns.toSorted((one, other) => one - other));
      await expectNothingLost(found);
    },
  );
});

test('a leader whose clock jumps by an hour, forward and back, says so and serves on', async () => {
  const prepare = (servers: readonly LocalSite[]): void => {
    for (const server of servers) server.setEnvironment('NODE_OPTIONS', shiftedClock(0, hourMs, 0));
  };
  await withCluster({ prepare }, async found => {
    const { cluster, ledger } = found;
    const leader = await cluster.leaderOf(tenant);
    const endScn = async (): Promise<number> =>
      (await leader.api.call('tenant-show', { name: tenant })).log.endScn;
    const jump = async (count: number): Promise<number> => {
      process.kill(must(leader.pid, 'a process'), 'SIGUSR2');
      await expect.poll(() => jumpsToldBy(leader)).toHaveLength(count);
      await ledger.nextAcknowledgement(deadlineMs);
      return endScn();
    };
    const before = await endScn();
    const ahead = await jump(1);
    expect(ahead).toBeGreaterThan(before);
    expect(ahead).toBeLessThan(before + hourMs * 1000);
    const back = await jump(2);
    await ledger.nextAcknowledgement(deadlineMs);
    expect(back).toBeGreaterThan(ahead);
    await expect.poll(endScn).toBeGreaterThan(back);
    await expectNothingLost(found);
    expect(jumpsToldBy(leader)).toEqual([
      expect.stringContaining('jumped 3600 s forward'),
      expect.stringContaining('jumped 3600 s back'),
    ]);
    expect(othersThan(cluster, leader).flatMap(jumpsToldBy)).toEqual([]);
  });
});

const jumpsToldBy = ({ directory }: LocalSite): string[] =>
  readFileSync(join(directory, 'server.log'), 'utf8')
    .split('\n')
    .filter(line => line.includes('OBS_SERVER_CLOCK_JUMPED'));

/**
 * The wall clock as the process sees it: off by the first of these before anything reads it, by the next at
 * each SIGUSR2.
 */
const shiftedClock = (...offsetsMs: number[]): string => {
  const code = `const now = Date.now, offsets = [${offsetsMs.join()}];
    Date.now = () => now() + offsets[0];
    process.on('SIGUSR2', () => offsets.shift())`;
  return `${process.env['NODE_OPTIONS'] ?? ''} --import=data:text/javascript,${encodeURIComponent(code)}`;
};

test('a cluster that is a standby follows one that is a primary, whichever of their servers is killed, and they change roles', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-clusters-'));
  const a = await LocalCluster.make('rome', directory);
  const b = await LocalCluster.make('oslo', directory);
  const ledger = new Ledger([...a.servers, ...b.servers], credentials);
  try {
    await Promise.all([a.start(), b.start()]);
    await a.call('tenant-create', { name: tenant, rootPassword: password });
    await ledger.prepare();
    const source = `SERVICE=${a.peerAddresses} USER=${credentials.user} PASSWORD=${password}`;
    await b.call('standby-create', { name: tenant, source });
    ledger.start(6);
    await ledger.nextAcknowledgement(deadlineMs);
    let [primary, standby] = [a, b];
    for (let round = 0; round < 2; round += 1) {
      await standbyIsWhole(standby);
      for (const cluster of [standby, primary]) {
        const leader = await cluster.leaderOf(tenant);
        await leader.kill();
        await anotherLeader(cluster, leader);
        await leader.start();
        await ledger.nextAcknowledgement(deadlineMs);
      }
      const to = standby;
      // Who leads may not be known yet anywhere: the command says so, and is given again.
      await until('the roles are changed', () => to.call('switchover', { name: tenant }));
      await ledger.nextAcknowledgement(deadlineMs);
      [primary, standby] = [standby, primary];
    }
    await ledger.stop();
    const rows = await ledger.rowsAt((await primary.leaderOf(tenant)).sqlPort);
    expect(ledger.missingFrom(rows)).toEqual([]);
    expect(ledger.inventedIn(rows)).toEqual([]);
    await expectEqualReplicas([...a.servers, ...b.servers]);
  } finally {
    await Promise.all([a.kill(), b.kill()]);
    await ledger.stop();
    rmSync(directory, { recursive: true, force: true });
  }
});

const standbyIsWhole = async (cluster: LocalCluster): Promise<void> => {
  await until(
    'the standby has its full replicas',
    async () => [...(await cluster.replicasOf(tenant)).values()],
    replicas => replicas.length === 3 && replicas.every(each => each.type === 'FULL' && !each.isImpaired),
  );
};

test('a connection to the leader outlives a leader moved away: it is told who leads now', async () => {
  await withCluster({}, async found => {
    const { cluster } = found;
    const leader = await cluster.leaderOf(tenant);
    const target = must(othersThan(cluster, leader)[0], 'another server');
    await cluster.call('tenant-transfer-leader', { name: tenant, server: cluster.addressOf(target) });
    await anotherLeader(cluster, leader);
    await until(
      'the old leader names the new one',
      () =>
        queryAt(leader, 'SELECT 1 FROM client_ledger').then(
          () => '',
          (error: Error) => error.message,
        ),
      message => message.includes(target.addresses.sqlAddress),
    );
    await expectNothingLost(found);
  });
});
