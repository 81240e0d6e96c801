import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { apiTokensMax } from '../../../src/base/limits.ts';
import { type NodeId, nodeId } from '../../../src/base/scalars.ts';
import { ApiTokens, type ApiTokensOptions, hashToken } from '../../../src/ops/api-tokens.ts';
import { tokenPollMs } from '../../../src/ops/limits.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { LoneCalls, type NodeCalls } from '../../../src/rpc/node-calls.ts';
import { SecretBox } from '../../../src/rpc/secret-box.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import type { StoredToken } from '../../../src/sys/token-table.ts';
import { DirectEngine } from '../../support/direct-engine.ts';
import { ManualClock } from '../../support/manual-clock.ts';

let directory: string;
let engine: DirectEngine;
let sys: SysTables;
let clock: ManualClock;
const running = new Map<NodeId, { calls: LoneCalls; tokens: ApiTokens }>();
const cutOff = new Set<string>();
const noLeader = new ObError('OBS_CLUSTER_NO_LEADER', { what: 'the root service', why: 'no majority' });

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'tokens-'));
  engine = new DirectEngine();
  sys = await SysTables.open(engine.engine, new SecretBox(new Uint8Array(32), nodeRandom));
  clock = new ManualClock();
});

afterEach(async () => {
  for (const { tokens } of running.values()) await tokens.stop();
  running.clear();
  cutOff.clear();
  await sys.close();
  await engine.close();
  rmSync(directory, { recursive: true });
});

async function start(name: string, options: Partial<ApiTokensOptions> = {}): Promise<ApiTokens> {
  const self = nodeId(name);
  await running.get(self)?.tokens.stop();
  const calls = new LoneCalls(self);
  const tokens = new ApiTokens({
    clusterId: 'c',
    path: join(directory, name),
    store: {
      apiTokens: () => (cutOff.has(name) ? Promise.reject(noLeader) : sys.apiTokens()),
      addApiToken: token => sys.addApiToken(token),
      removeApiToken: hash => sys.removeApiToken(hash),
    },
    calls: {
      onRequest: calls.onRequest.bind(calls),
      request: (to, op, body) => running.get(to)?.calls.request(to, op, body),
    } as NodeCalls,
    servers: () => Promise.resolve([...running.keys()].map(id => ({ nodeId: id, address: `${id}:2885` }))),
    clock,
    disk: nodeDisk,
    random: nodeRandom,
    logger: silentLogger,
    onFatal: error => expect.unreachable(String(error)),
    ...options,
  });
  running.set(self, { calls, tokens });
  await tokens.start();
  return tokens;
}

const names = ({ current }: ApiTokens): string[] => current.map(({ name }) => name);

test('a token is known on every server when create returns, and on none when revoke returns', async () => {
  const [a, b] = [await start('a'), await start('b')];
  const { token, unconfirmed, ...info } = await a.create('prometheus', 'read');
  expect(unconfirmed).toEqual([]);
  expect(b.current).toEqual([{ ...info, hash: hashToken(token) }]);
  expect(await b.list()).toEqual([info]);
  expect(readFileSync(join(directory, 'b'), 'utf8')).not.toContain(token);
  await b.revoke('prometheus');
  expect([...names(a), ...names(b)]).toEqual([]);
});

test('a server without a majority keeps its tokens across a restart, and catches up later', async () => {
  const [a] = [await start('a'), await start('b')];
  await a.create('old', 'operate');
  cutOff.add('b');
  const b = await start('b');
  expect(await a.revoke('old')).toMatchObject({ unconfirmed: ['b:2885'] });
  expect(names(b)).toEqual(['old']);
  cutOff.clear();
  clock.advance(tokenPollMs);
  await expect.poll(() => names(b)).toEqual([]);
});

test('a read that began before a revocation does not bring the token back', async () => {
  const { token: _, ...info } = await (await start('a')).create('old', 'read');
  const slow = Promise.withResolvers<StoredToken[]>();
  const apiTokens = vi.fn<SysTables['apiTokens']>(() => sys.apiTokens()).mockReturnValueOnce(slow.promise);
  const b = await start('b', {
    store: {
      apiTokens,
      addApiToken: expect.unreachable as never,
      removeApiToken: sys.removeApiToken.bind(sys),
    },
  });
  await b.revoke('old');
  slow.resolve([{ ...info, hash: 'h' }]);
  await slow.promise;
  expect(names(b)).toEqual([]);
});

test('a revocation that cannot be saved is not undone by a restart', async () => {
  await (await start('a')).create('old', 'read');
  const disk = { ...nodeDisk, replaceFile: () => Promise.reject(new Error('ENOSPC')) };
  await (await start('a', { disk })).revoke('old');
  cutOff.add('a');
  expect(names(await start('a'))).toEqual([]);
});

test('a file that is damaged or from another cluster is ignored', async () => {
  await (await start('a')).create('old', 'read');
  cutOff.add('a');
  expect(names(await start('a', { clusterId: 'other' }))).toEqual([]);
  writeFileSync(join(directory, 'a'), '{"clusterId":');
  expect(names(await start('a'))).toEqual([]);
});

test('a name in use, an unknown name and one token too many are refused', async () => {
  const a = await start('a');
  await a.create('t0', 'read');
  await expect(a.create('t0', 'operate')).rejects.toMatchObject({ code: 'OBS_API_TOKEN_EXISTS' });
  await expect(a.revoke('t1')).rejects.toMatchObject({ code: 'OBS_API_NO_SUCH_TOKEN' });
  const stored = (index: number) => ({
    name: `t${index}`,
    scope: 'read' as const,
    hash: `${index}`,
    createTime: 1,
  });
  for (let index = 1; index < apiTokensMax; index += 1) await sys.addApiToken(stored(index));
  await sys.addApiToken(stored(1));
  await expect(a.create('more', 'read')).rejects.toMatchObject({ code: 'OBS_API_TOKENS_FULL' });
});

test('a token expires also on a server that is cut off and restarted, and an older release never matches it', async () => {
  const expireTime = clock.wall() + 1_000_000;
  const { token } = await (await start('a')).create('ci', 'read', expireTime);
  expect((await sys.apiTokens())[0].hash).not.toBe(hashToken(token));
  cutOff.add('a');
  const tokens = await start('a');
  expect(tokens.current).toMatchObject([{ hash: hashToken(token) }]);
  clock.advance(1_000);
  expect(tokens.current).toEqual([]);
  cutOff.clear();
  expect(await tokens.list()).toMatchObject([{ name: 'ci', expireTime }]);
  await tokens.revoke('ci');
  expect(await tokens.list()).toEqual([]);
});

test('a sign-up token is stored so that an earlier release and a proxy login cannot match it', async () => {
  const a = await start('a');
  const expireTime = clock.wall() + 1_000_000;
  const { token } = await a.create('backend', 'sign-up', expireTime, 'starter');
  await a.create('other', 'sign-up', undefined, 'starter');
  expect(await a.list()).toMatchObject([{ scope: 'sign-up', template: 'starter', expireTime }, {}]);
  expect((await sys.apiTokens()).map(({ scope }) => scope)).toEqual(['read', 'read']);
  const [own, other] = a.current.map(({ hash }) => hash.split('+'));
  expect(own).toEqual([hashToken(token), expect.not.stringMatching(other[1]), 'starter']);
  clock.advance(1_001);
  expect(names(a)).toEqual(['other']);
});
