import { expect, onTestFinished, test, vi } from 'vitest';
import { outboxMax, quickMessagesMax } from '../../../../src/ops/notify/limits.ts';
import { inertLine } from '../../../../src/ops/notify/message.ts';
import { Notifier } from '../../../../src/ops/notify/notifier.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const secret = 'https://chat.example/hooks/s3cret';
const cause = (problem, more = {}) => ({
  code: 'site',
  severity: 'critical',
  problem,
  since: null,
  service: null,
  risk: null,
  nextStep: null,
  ...more,
});
const tenants = (count, primaries = 0, epoch = 1) =>
  Array.from({ length: count }, (_, at) => ({
    incarnation: `i${at}`,
    name: `t${at}`,
    role: at < primaries ? 'PRIMARY' : 'STANDBY',
    epoch,
  }));

/** Runs a notifier up to its first message. `take` returns what was delivered since its last call. */
async function notifying(given = {}) {
  const clock = new ManualClock();
  const site = { url: secret, isReporter: true, causes: [], tenants: tenants(2), failure: null, ...given };
  const delivered = [];
  const logger = { ...silentLogger, warn: vi.fn() };
  const ports = {
    site: 'rome',
    url: () => site.url,
    isReporter: () => site.isReporter,
    look: vi.fn(async () => ({ time: 0, causes: site.causes, tenants: site.tenants, autoFailover: 'ready' })),
    post: vi.fn(async (_url, body) => {
      if (site.failure === null) delivered.push(JSON.parse(body));
      return site.failure;
    }),
    clock,
    logger,
    onFatal: error => expect.unreachable(String(error)),
  };
  const notifier = new Notifier(ports);
  onTestFinished(() => notifier.stop());
  const pass = async seconds => {
    for (let count = 0; count < seconds; count++) {
      await new Promise(setImmediate);
      clock.advance(1_000);
    }
    await new Promise(setImmediate);
  };
  await pass(0);
  return { site, ports, notifier, pass, take: () => delivered.splice(0) };
}

test('a calm site sends a heartbeat at its start and every five minutes, and nothing else', async () => {
  const { pass, take } = await notifying();
  expect(take()).toMatchObject([
    {
      kind: 'heartbeat',
      site: 'rome',
      severity: 'ok',
      causes: [],
      text: 'Heartbeat: site rome has 2 tenants and no problems. Automatic failover: ready.',
    },
  ]);
  await pass(299);
  expect(take()).toEqual([]);
  await pass(302);
  expect(take().map(({ kind }) => kind)).toEqual(['heartbeat', 'heartbeat']);
});

test('causes are posted when they change, but not for a passing state or a growing number', async () => {
  const { site, pass, take } = await notifying();
  take();
  site.causes = [cause('a switchover is unfinished')];
  await pass(4);
  site.causes = [];
  await pass(20);
  expect(take()).toEqual([]);
  for (const seconds of [5, 15, 25]) {
    site.causes = [cause(`oslo is ${seconds} s behind`, { names: ['shop'] })];
    await pass(10);
  }
  expect(take()).toMatchObject([
    {
      kind: 'causes',
      severity: 'critical',
      text: 'Site rome has 1 problem.\nCRITICAL: oslo is 15 s behind. Affected: shop.',
    },
  ]);
  site.causes = [];
  await pass(15);
  expect(take()).toMatchObject([{ kind: 'causes', severity: 'ok', causes: [] }]);
});

test('a handover raises no alarm, and the warning that it leaves is posted', async () => {
  const { site, pass, take } = await notifying({ tenants: tenants(5) });
  take();
  for (let switched = 0; switched < 5; switched++) {
    site.tenants = tenants(5, switched);
    site.causes = [cause('a role change is unfinished', { names: [`t${switched}`] })];
    await pass(5);
  }
  site.tenants = tenants(5, 5);
  site.causes = [cause('oslo has been unreachable', { severity: 'warning' })];
  await pass(15);
  const messages = take();
  expect(JSON.stringify(messages)).not.toMatch(/critical/i);
  expect(messages.flatMap(({ roles = [] }) => roles.flatMap(({ names }) => names))).toHaveLength(5);
  expect(messages.at(-1)).toMatchObject({ kind: 'causes', severity: 'warning' });
});

test('causes that never settle are posted once a minute', async () => {
  const { site, pass, take } = await notifying();
  take();
  for (let count = 0; count < 40; count++) {
    site.causes = [cause('it broke', { names: [`t${count}`] })];
    await pass(5);
  }
  expect(take().map(({ severity }) => severity)).toEqual(['critical', 'critical', 'critical']);
});

test('a cause that comes and goes floods nobody, and is still posted once it stays', async () => {
  const { site, pass, take } = await notifying();
  take();
  for (let count = 0; count < 12; count++) {
    site.causes = count % 2 === 0 ? [cause('it broke')] : [];
    await pass(16);
  }
  expect(take()).toHaveLength(quickMessagesMax);
  site.causes = [cause('another thing broke')];
  await pass(65);
  expect(take().at(-1)).toMatchObject({ text: expect.stringContaining('another thing broke') });
});

test("a site's batch of role changes is one message, and a new tenant is none", async () => {
  const { site, pass, take } = await notifying({ tenants: tenants(200) });
  take();
  await pass(3);
  for (const primaries of [10, 100, 200]) {
    site.tenants = tenants(200, primaries);
    await pass(2);
  }
  site.tenants = tenants(201, 201);
  await pass(20);
  expect(take()).toMatchObject([
    {
      kind: 'roles',
      roles: [{ role: 'PRIMARY', tenants: 200, names: expect.objectContaining({ length: 20 }) }],
      text: expect.stringMatching(/^Site rome is now primary for 200 tenants: t0, .* and 195 more\.$/),
    },
  ]);
  site.tenants = tenants(201, 201, 3);
  await pass(20);
  expect(take()).toMatchObject([{ roles: [{ role: 'PRIMARY', tenants: 201 }] }]);
});

test('a receiver that was down gets the newest messages in order, and its URL is never shown', async () => {
  const { site, ports, notifier, pass, take } = await notifying({ failure: { why: 'ECONNREFUSED' } });
  for (let count = 1; count <= 50; count++) {
    site.causes = [cause('it broke', { names: [`t${count}`] })];
    await pass(70);
  }
  // The pause between two attempts soon reaches a minute.
  expect(ports.post.mock.calls.length).toBeLessThan(70);
  expect(ports.logger.warn).toHaveBeenCalledOnce();
  expect(notifier.warnings).toMatchObject([{ problem: expect.stringContaining('ECONNREFUSED') }]);
  expect(JSON.stringify([ports.logger.warn.mock.calls, notifier.warnings])).not.toMatch(/s3cret|chat/);
  site.failure = null;
  await pass(95);
  expect(take().map(({ causes }) => causes[0].names[0])).toEqual(
    Array.from({ length: outboxMax }, (_, at) => `t${51 - outboxMax + at}`),
  );
  expect(notifier.warnings).toEqual([]);
});

test('a message that the receiver rejects does not hold up the next', async () => {
  const { site, pass, take } = await notifying({ failure: { why: 'HTTP status 400', isFinal: true } });
  Object.assign(site, { failure: null, causes: [cause('it broke')] });
  await pass(15);
  expect(take()).toMatchObject([{ kind: 'causes' }]);
});

test.each([
  ['fails', () => Promise.reject(new Error('broken'))],
  ['hangs', () => new Promise(() => {})],
])('a status that %s is reported as critical', async (_, look) => {
  const { ports, pass, take } = await notifying();
  take();
  ports.look.mockImplementation(look);
  await pass(70);
  expect(take()).toMatchObject([{ severity: 'critical', text: expect.stringContaining('cannot be read') }]);
});

test('only the server that speaks for the site looks and posts, and only with a URL', async () => {
  const { site, ports, pass, take } = await notifying({ url: null });
  await pass(10);
  Object.assign(site, { url: secret, isReporter: false });
  await pass(10);
  expect(ports.look).not.toHaveBeenCalled();
  site.isReporter = true;
  await pass(5);
  expect(take()).toMatchObject([{ kind: 'heartbeat' }]);
});

test.each([
  '<!channel> <@U1> <https://evil.example|click> &lt;',
  '@everyone @here #general ~town-square',
  '[click](https://evil.example) ![](//evil.example/a.png) www.evil.example mailto:a@evil.example',
  '*bold* _italic_ __under__ ~~gone~~ `code` ||spoiler|| :fire: :+1:',
  'one\nCRITICAL: two\r\u2028three\u202e',
])('%j stays text', text => {
  expect(inertLine(text)).not.toMatch(
    /[<>&@#~*`|[\]\n\r\u2028\u202e]|:\/|:[a-z+]|\.[a-z]{2}|(^|\s)_|_(\s|$)/,
  );
});

test('names, times and commands are kept', () => {
  const text =
    'my_shop-2: OBS_PEER_LOST since 2026-01-01T00:02:14Z at 10.0.0.1:2882. Run: obstandby failover --all';
  expect(inertLine(text)).toBe(text);
});
