import { expect, onTestFinished, test } from 'vitest';
import { probedUnopenedMax } from '../../../src/proxy/limits.ts';
import { rootPassword } from '../../support/front-end.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';
import { startTestProxy, tableOf } from '../../support/test-proxy.ts';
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
