/** Which proxies a server reports, over time and across its restarts. */
import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { ProxyList } from '../../../../src/ops/config-server/proxy-list.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';

/** One server, and optionally another that does not respond. */
function server(...silent: string[]) {
  const time = { ms: 0 };
  let file: Uint8Array | undefined;
  let handler;
  const start = async () => {
    const list = new ProxyList({
      clock: { now: () => time.ms },
      logger: silentLogger,
      path: 'proxies',
      disk: { readFile: async () => file, replaceFile: async (_path, bytes) => void (file = bytes) },
      servers: () => ['here', ...silent].map(address => ({ nodeId: address, address })),
      calls: {
        onRequest: (_op, given) => (handler = given),
        request: async (node, _op, body) =>
          node === 'here' ? handler(body) : Promise.reject(new ObError('OBS_SERVER_STARTING')),
      },
    });
    await list.load();
    return list;
  };
  return { time, start };
}

const states = (list: ProxyList) => list.list().map(({ name, isSilent }) => `${name} ${isSilent}`);
const saved = () => new Promise(resolve => setImmediate(resolve));

test('a silent proxy stays listed through a day and a restart, until it returns or is dismissed', async () => {
  const { time, start } = server();
  let list = await start();
  for (const name of ['a', 'b', 'c']) list.report({ name });
  time.ms += 86_400_000;
  expect(states(list)).toEqual(['a true', 'b true', 'c true']);
  expect(await list.forget('c')).toEqual({ unconfirmed: [] });
  expect(states(list)).toEqual(['a true', 'b true']);

  list = await start();
  expect(states(list), 'they get time to report').toEqual([]);
  time.ms += 11_000;
  list.report({ name: 'a' });
  expect(states(list)).toEqual(['a false', 'b true']);
});

test('a proxy that is dismissed while it runs may stop, and is watched again if it returns', async () => {
  const { time, start } = server();
  const list = await start();
  list.report({ name: 'a' });
  await list.forget('a');
  list.report({ name: 'a' });
  time.ms += 11_000;
  expect(states(list)).toEqual([]);
  list.report({ name: 'a' });
  await saved();
  const restarted = await start();
  time.ms += 11_000;
  expect([states(list), states(restarted)]).toEqual([['a true'], ['a true']]);
});

test('a dismissal reports an unknown name, and a server that missed it', async () => {
  await expect((await server().start()).forget('x')).rejects.toMatchObject({ code: 'OBS_FLEET_NOT_FOUND' });
  expect(await (await server('there').start()).forget('x')).toEqual({ unconfirmed: ['there'] });
});

test('the number of proxies is bounded', async () => {
  const list = await server().start();
  for (let n = 0; n < 300; n++) list.report({ name: `proxy${n}` });
  expect(list.list()).toHaveLength(256);
});
