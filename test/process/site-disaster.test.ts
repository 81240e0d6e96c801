/**
 * Busy tenants behind the proxy through a whole disaster: an interrupted switchover of the site, the loss of
 * the primary site, a failover, its return, and a switchover back. One cycle runs; OBS_SITE_MINUTES repeats
 * it for that long.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import Database from 'better-sqlite3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Ledger } from '../../src/lab/ledger.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import { mustSucceed, pairSites, sitePassword, untilFollowing } from '../../src/lab/paired-sites.ts';
import { obstandby } from '../support/command.ts';
import { deadlineMs, until } from '../support/wait.ts';

const runMs = Number(process.env['OBS_SITE_MINUTES'] ?? 0) * 60_000;
const tenantCount = 20;
/** Two servers, the proxy and all writers share one machine. */
const thinkMs = 200;

const directory = mkdtempSync(join(tmpdir(), 'obstandby-disaster-'));
const proxy = new LocalProxy(directory, { workers: 1, logLevel: 'error' });
const ledgers = new Map();
/** The rows that a failover lost and `reinstate` saved, by tenant. */
const savedRows = new Map();
let sites, names, synchronous;

beforeAll(async () => {
  const clusters = await Promise.all(
    ['rome', 'oslo'].map(name => LocalCluster.make(name, directory, { servers: 1 })),
  );
  sites = clusters.map(({ servers }) => servers[0]);
  await Promise.all(clusters.map(cluster => cluster.start()));
  names = await pairSites(sites[0], sites[1], tenantCount);
  synchronous = names.filter((_, index) => index % 5 === 0);
  await proxy.start(clusters);
  for (const name of names) {
    const ledger = new Ledger([{ name: 'proxy', sqlPort: proxy.sqlPort }], {
      user: `root@${name}`,
      password: sitePassword,
    });
    await ledger.prepare();
    ledgers.set(name, ledger);
    savedRows.set(name, new Set());
  }
});

afterAll(async () => {
  await Promise.all([proxy.kill(), ...sites.map(site => site.kill())]);
  await Promise.all([...ledgers.values()].map(ledger => ledger.stop()));
  rmSync(directory, { recursive: true, force: true });
});

const allWrite = (tenants = names) =>
  Promise.all(tenants.map(name => ledgers.get(name).nextAcknowledgement(deadlineMs)));

/** `name epoch` of each tenant that accepts writes. */
const writableAt = async site =>
  (await site.api.call('tenant-list', {}).catch(() => []))
    .filter(
      info =>
        info.role === 'PRIMARY' &&
        info.switchoverStatus === 'NORMAL' &&
        info.writesRefused === null &&
        !info.settling,
    )
    .map(({ name, roleEpoch }) => ({ name, roleEpoch }));

const untilPrimary = site =>
  until(
    `all tenants at ${site.name}`,
    () => writableAt(site),
    all => all.length === tenantCount,
  );

/**
 * A tenant that is writable in one epoch before and after the other site was asked was writable meanwhile.
 */
async function twoPrimaries(signal) {
  const found = [];
  for (; !signal.aborted; await sleep(500)) {
    const [before, other, after] = [
      await writableAt(sites[0]),
      await writableAt(sites[1]),
      await writableAt(sites[0]),
    ];
    const stayed = before.filter(one =>
      after.some(two => one.name === two.name && one.roleEpoch === two.roleEpoch),
    );
    found.push(...stayed.filter(one => other.some(two => one.name === two.name)));
  }
  return found;
}

async function protect(primary) {
  for (const name of synchronous)
    await primary.api.call('tenant-protection', { name, mode: 'maximum-protection' });
  await untilProtected(primary);
}

const untilProtected = primary =>
  until(
    'maximum protection',
    () => Promise.all(synchronous.map(name => primary.api.call('tenant-show', { name }))),
    all => all.every(({ protection }) => protection?.level === 'maximum-protection'),
  );

async function interruptedSwitchover(target) {
  let killed: Promise<void> | undefined;
  const switchover = target.api.call('site-role-change', { kind: 'switchover', parallel: 4 }, () => {
    killed ??= target.kill();
  });
  await expect(switchover).rejects.toMatchObject({ code: 'OBS_API_OUTCOME_UNKNOWN' });
  await killed;
  await target.start();
  expect((await target.api.call('site-status', {})).interrupted).toMatchObject({ kind: 'switchover' });
  await until(
    'resume --all',
    () => obstandby(target, 'resume', '--all'),
    ({ exitCode }) => exitCode === 0,
  );
  await untilPrimary(target);
}

/** The standby is away just before the primary dies, so every asynchronous tenant loses commits. */
async function loseSite(primary, standby) {
  await standby.kill();
  const asynchronous = names.filter(name => !synchronous.includes(name));
  for (let round = 0; round < 3; round += 1) await allWrite(asynchronous);
  await primary.kill();
  await standby.start();
  const { body } = await obstandby(standby, 'failover', '--all', '--primary-down');
  expect(body.tenants.filter(({ state }) => state !== 'done')).toEqual([]);
  for (const { tenant, certificate } of body.tenants)
    if (synchronous.includes(tenant)) expect(certificate.protection.mode).toBe('maximum-protection');
}

async function reinstate(former, primary) {
  await former.start();
  const lost = await until(
    'the loss certificates',
    () => Promise.all(names.map(name => primary.api.call('certificate', { name }))),
    all => all.every(({ tenant, lostTransactions }) => synchronous.includes(tenant) || lostTransactions > 0),
  );
  const { exitCode, body } = await obstandby(former, 'reinstate', '--all');
  expect({ exitCode, body }).toMatchObject({ exitCode: 0 });
  for (const { tenant, saved } of body.tenants) {
    if (!saved) continue;
    const file = new Database(saved.database, { readonly: true });
    const rows = new Set(file.prepare('SELECT n FROM client_ledger').pluck().all());
    file.close();
    const ledger = ledgers.get(tenant);
    const missing = ledger
      .missingFrom(await ledger.rows())
      .filter(n => rows.has(n) && !savedRows.get(tenant).has(n));
    // Each row is a transaction of its own.
    expect(missing.length).toBeLessThanOrEqual(
      lost.find(each => each.tenant === tenant).lostTransactions ?? 0,
    );
    for (const n of missing) savedRows.get(tenant).add(n);
  }
  await untilFollowing(former, tenantCount);
}

test('a site disaster loses only certified commits, and never has two primaries', {
  timeout: runMs + 600_000,
}, async () => {
  const watch = new AbortController();
  const watched = twoPrimaries(watch.signal);
  const deadline = performance.now() + runMs;
  let [first, second] = sites;
  try {
    await protect(first);
    for (const ledger of ledgers.values()) ledger.start(1, thinkMs);
    do {
      await allWrite();
      await interruptedSwitchover(second);
      await Promise.all([untilFollowing(first, tenantCount), untilProtected(second), allWrite()]);
      await loseSite(second, first);
      await allWrite();
      await reinstate(second, first);
      await protect(first);
      mustSucceed(await second.api.call('site-role-change', { kind: 'switchover' }));
      await Promise.all([untilFollowing(first, tenantCount), untilProtected(second), allWrite()]);
      [first, second] = [second, first];
    } while (performance.now() < deadline);
  } finally {
    watch.abort();
  }
  await Promise.all([...ledgers.values()].map(ledger => ledger.stop()));

  expect(await watched).toEqual([]);
  for (const [name, ledger] of ledgers) {
    const rows = await ledger.rows();
    const missing = ledger.missingFrom(rows);
    expect(missing.length > 0, name).toBe(!synchronous.includes(name));
    expect(new Set(missing), name).toEqual(savedRows.get(name));
    expect(ledger.inventedIn(rows), name).toEqual([]);
    const { copies } = await first.api.call('verify', { name });
    expect(
      copies.map(({ state }) => state),
      name,
    ).toEqual(['equal', 'equal']);
  }
});
