/** Which tenants a proxy names in its probes, and what it learns about the others. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { nodeClock } from '../../../src/platform/clock.ts';
import {
  lagAfterReadMs,
  probedUnopenedMax,
  probePollMs,
  roleChangeWaitMsMax,
} from '../../../src/proxy/limits.ts';
import { relayTo } from '../../support/client-rig.ts';
import { serverOf, startServer } from '../../support/leader-and-replica.ts';
import { rootPassword } from '../../support/front-end.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';
import { rowOf, startTestProxy, tableOf } from '../../support/test-proxy.ts';
import { until } from '../../support/wait.ts';
import { startWholeFrontEnd } from '../../support/whole-front-end.ts';

test('while a login waits for one tenant, the extra probes do not ask for the others', async () => {
  const server = await startWholeFrontEnd({ proxyKey: 'key' });
  onTestFinished(() => server.stop());
  const relay = await new TcpProxy({ host: '127.0.0.1', port: server.port }).start();
  onTestFinished(() => relay.close());
  const addresses = [`127.0.0.1:${relay.address.port}`];
  const table = tableOf({ cluster: 'a', addresses, tenants: { acme: 'acme', absent: 'absent' } });
  const proxy = await startTestProxy(table, { a: 'key' }, { probeIntervalMs: 3_600_000, holdMs: 3_600_000 });
  onTestFinished(() => proxy.stop());
  await proxy.connect('root@acme', rootPassword);

  const probes: string[] = [];
  relay.alter = bytes => {
    probes.push(...(/\["\w+"(,"\w+")*\]/.exec(Buffer.from(bytes).toString())?.slice(0, 1) ?? []));
    return bytes;
  };
  proxy.connect('root@absent', rootPassword).catch(() => {});
  await expect.poll(() => probes.length).toBeGreaterThan(10);
  expect(new Set(probes.slice(-8))).toEqual(new Set(['["absent"]']));
});

test('tenants without an open replica take turns in the probes', async () => {
  const server = await startWholeFrontEnd({ proxyKey: 'key' });
  onTestFinished(() => server.stop());
  const relay = await new TcpProxy({ host: '127.0.0.1', port: server.port }).start();
  onTestFinished(() => relay.close());
  const names = Array.from({ length: probedUnopenedMax + 6 }, (_, n) => `t${n}`);
  const tenants = Object.fromEntries(names.map(name => [name, name]));
  const table = tableOf({ cluster: 'a', addresses: [`127.0.0.1:${relay.address.port}`], tenants });
  const proxy = await startTestProxy(table, { a: 'key' }, { probeIntervalMs: 10, holdMs: 3_600_000 });
  onTestFinished(() => proxy.stop());
  const probes: string[][] = [];
  relay.alter = bytes => {
    probes.push(String(Buffer.from(bytes)).match(/"t\d+"/g) ?? []);
    return bytes;
  };
  for (const name of names) proxy.connect(`root@${name}`, rootPassword).catch(() => {});
  await expect
    .poll(() => [
      new Set(probes.slice(-4).flat()).size,
      Math.max(...probes.slice(-4).map(each => each.length)),
    ])
    .toEqual([names.length, probedUnopenedMax]);
});

test('a server that stays down is polled while a request waits for it', async () => {
  let connections = 0;
  const down = createServer(socket => {
    connections += 1;
    socket.destroy();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void down.close());
  await once(down, 'listening');
  const addresses = [`127.0.0.1:${(down.address() as AddressInfo).port}`];
  const table = tableOf({ cluster: 'a', addresses, tenants: { acme: 'acme' } });
  const proxy = await startTestProxy(table, { a: 'key' }, { probeIntervalMs: 3_600_000, holdMs: 3_600_000 });
  onTestFinished(() => proxy.stop());
  proxy.connect('root@acme', rootPassword).catch(() => {});
  await until(() => expect(connections).toBeGreaterThan(4));
});

/** A login waits for `acme`, at a server that holds probes. No regular probe comes, and no hold expires. */
async function heldProbe({ lacksLease = false } = {}) {
  const listeners = new Set<(name: string) => void>();
  const directory = {
    find: name => (name === 'acme' || name === 'other' ? tenants[name] : undefined),
    onChange: listener => (listeners.add(listener), () => listeners.delete(listener)),
  };
  const server = await startWholeFrontEnd({ proxyKey: 'key', directory });
  onTestFinished(() => server.stop());
  const serving = { ...server.report, identity: 'other' };
  const tenants = {
    acme: { ...server.tenant, writable: () => lacksLease },
    other: { ...server.tenant, name: 'other', status: () => serving },
  };
  Object.assign(server.report, { leads: false, writable: false });
  const relay = await relayTo(server.port);
  const probes: string[] = [];
  relay.alter = bytes => {
    probes.push(
      ...(Buffer.from(bytes)
        .toString('latin1')
        .match(/(?<=\xf3)\{.*\}$/) ?? []),
    );
    return bytes;
  };
  const addresses = [`127.0.0.1:${relay.address.port}`];
  const table = tableOf({ cluster: 'a', addresses, tenants: { acme: 'acme', other: 'other' } });
  const after = (ms, run) => nodeClock.after(ms > probePollMs ? 3_600_000 : ms, run);
  const clock = { ...nodeClock, now: () => 0, after };
  const proxy = await startTestProxy(table, { a: 'key' }, { probeIntervalMs: 3_600_000 }, { clock });
  onTestFinished(() => proxy.stop());
  const login = proxy.connect('root@acme', rootPassword);
  login.catch(() => {});
  await until(() => expect(probes.at(-1)).toContain('"hold":"now"'));
  const open = () => Object.assign(server.report, { leads: true, writable: true });
  return { proxy, relay, probes, login, open, listeners };
}

test('a held probe reports a new leader, without a further request', async () => {
  const { probes, login, open, listeners } = await heldProbe();
  const sent = probes.length;
  open();
  for (const listener of listeners) listener('acme');
  await login;
  expect(probes).toHaveLength(sent);
});

test('a leader that regains its lease is reported, although that has no event', async () => {
  const { probes, login, open } = await heldProbe({ lacksLease: true });
  const sent = probes.length;
  open();
  await login;
  expect(probes.slice(sent).filter(probe => !probe.includes('"ask":[]'))).toEqual([]);
});

test('a held probe does not delay the login of another tenant', async () => {
  const { proxy, probes } = await heldProbe();
  await proxy.connect('root@other', rootPassword);
  expect(probes).toContainEqual(expect.stringContaining('"ask":["other"]'));
  await until(() => expect(probes.at(-1)).toContain('"hold":"now"'));
});

test('a held probe whose connection is lost is followed by a new one, and its watch ends', async () => {
  const { relay, login, open, listeners } = await heldProbe();
  const [first] = listeners;
  open();
  relay.cut();
  await login;
  await until(() => expect([listeners.size, listeners.has(first)]).toEqual([1, false]));
});

/** A session that has been idle for a while, at a primary `a` with a standby `b`. */
async function idleSession() {
  const [a, b] = await Promise.all([startServer('a'), startServer('b')]);
  onTestFinished(async () => void (await Promise.all([a.stop(), b.stop()])));
  Object.assign(b.report, { primary: false, writable: false });
  const relay = await relayTo(b.port);
  const [probes, responses]: string[][] = [[], []];
  relay.alter = (bytes, direction) => {
    const text = Buffer.from(bytes).toString('latin1');
    const json = direction === 'to server' ? /\xf3(\{.*\})$/.exec(text)?.[1] : /\[[[{\]].*$/.exec(text)?.[0];
    if (json !== undefined) (direction === 'to server' ? probes : responses).push(json);
    return bytes;
  };
  const tenants = { acme: 'acme' };
  const table = tableOf(
    { cluster: 'a', addresses: [`127.0.0.1:${a.port}`], tenants },
    { cluster: 'b', addresses: [`127.0.0.1:${relay.address.port}`], tenants },
  );
  let skippedMs = 0;
  const timers = new Map();
  const after = (ms, callback) => {
    const real = nodeClock.after(ms, () => timer.cancel() && callback());
    const timer = {
      cancel() {
        real.cancel();
        return timers.delete(timer);
      },
    };
    timers.set(timer, { at: clock.now() + ms, callback });
    return timer;
  };
  const clock = { ...nodeClock, now: () => nodeClock.now() + skippedMs, after };
  const settings = { probeIntervalMs: 10, readLagMsMax: 3_600_000, holdMs: 10_000, probeTimeoutMs: 600_000 };
  const proxy = await startTestProxy(table, { a: 'the key', b: 'the key' }, settings, { clock });
  onTestFinished(() => proxy.stop());
  const client = await proxy.connect('root@acme', rootPassword);
  const moreProbes = async () => {
    const count = probes.length;
    await until(() => expect(probes.length).toBeGreaterThan(count + 3));
    return probes.at(-1);
  };
  const idle = () => {
    skippedMs += lagAfterReadMs;
    return moreProbes();
  };
  /** Lets time pass in steps of 5 s, with probes in between. */
  const pass = async ms => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 5_000) {
      await moreProbes();
      skippedMs += 5_000;
      for (const [timer, { at, callback }] of new Map(timers))
        if (at <= clock.now() && timer.cancel()) callback();
    }
  };
  await moreProbes();
  await idle();
  return { a, b, client, relay, responses, moreProbes, idle, pass };
}

const promote = ({ report }) => Object.assign(report, { primary: true, writable: true, epoch: 2 });

test('no probe names an idle tenant, but the next one reports that its primary was replaced', async () => {
  const { b, client, responses, moreProbes } = await idleSession();
  expect([await moreProbes(), responses.at(-1)]).toEqual([expect.stringContaining('"ask":[]'), '[]']);
  promote(b);
  await moreProbes();
  expect(await serverOf(client)).toBe('b');
});

test('a connected tenant without a primary is named, which puts it in demand', async () => {
  const { a, moreProbes } = await idleSession();
  a.report.leads = false;
  await until(async () => expect(await moreProbes()).toContain('"ask":["acme"]'));
});

test.for([
  { isChangingRole: true, ms: 30_000, outcome: 'b' },
  { isChangingRole: true, ms: roleChangeWaitMsMax + 15_000, outcome: 4038 },
  { isChangingRole: undefined, ms: 15_000, outcome: 4038 },
])(
  'a statement is held while a role change runs, up to a limit: %o',
  async ({ isChangingRole, ms, outcome }) => {
    const { a, b, client, moreProbes, pass } = await idleSession();
    a.report.leads = false;
    b.report.isChangingRole = isChangingRole;
    await until(async () => expect(await moreProbes()).toContain('"ask":["acme"]'));
    const held = serverOf(client).catch(({ errno }) => errno);
    await pass(ms);
    promote(b);
    expect(await held).toBe(outcome);
  },
);

test('a new connection to a server watches the idle tenants again', async () => {
  const { b, client, relay, moreProbes } = await idleSession();
  relay.cut();
  await moreProbes();
  promote(b);
  await moreProbes();
  expect(await serverOf(client)).toBe('b');
});

test('a weak read after an idle time avoids a replica that has fallen behind meanwhile', async () => {
  const { a, client, idle } = await idleSession();
  const read = async () =>
    (await rowOf(client, 'SELECT /*+ READ_CONSISTENCY(WEAK) */ name FROM server'))?.[0];
  await until(async () => expect(await read()).toBe('b'));
  await idle();
  const ahead = { ...a.report, scn: a.report.scn + 7_200_000_000 };
  a.tenant.status = () => ahead;
  await idle();
  expect(await read()).toBe('a');
});
