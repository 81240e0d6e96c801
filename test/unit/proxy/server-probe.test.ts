import { expect, onTestFinished, test } from 'vitest';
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
