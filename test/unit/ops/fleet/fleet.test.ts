import { expect, test } from 'vitest';
import { FleetChanges } from '../../../../src/ops/fleet/fleet-changes.ts';
import { newFleet, withTakenOver } from '../../../../src/ops/fleet/fleet-core.ts';
import { FleetService } from '../../../../src/ops/fleet/fleet-service.ts';
import { FleetStore } from '../../../../src/ops/fleet/fleet-store.ts';
import { ProxyLinks } from '../../../../src/ops/fleet/proxy-links.ts';
import { revocationOf } from '../../../../src/ops/fleet/revocation.ts';
import { rollOut } from '../../../../src/ops/fleet/rollout.ts';
import { nodeClock } from '../../../../src/platform/clock.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';

const rome = { id: 'r', name: 'rome', access: null };

test('a failed step stops the rollout, and the error says which proxies could not be rolled back', async () => {
  const calls = [];
  const restart = async (proxy, version) => {
    calls.push(`${proxy} ${version}`);
    return ['c 2', 'b 1'].includes(calls.at(-1)) ? 'no' : null;
  };
  const steps = ['a', 'b', 'c', 'd'].map(proxy => ({ proxy, from: '1', to: '2' }));
  await expect(rollOut(steps, { restart, progress() {}, now: () => 0 })).rejects.toThrow(
    'b could NOT be rolled back to 1; a was rolled back to 1',
  );
  expect(calls).toEqual(['a 2', 'b 2', 'c 2', 'b 1', 'a 1']);
});

test('a proxy is not taken over if that would cut it off from a cluster', () => {
  const status = { name: 'a', clusters: [rome, { id: 'o', name: 'oslo' }] };
  expect(() => withTakenOver(newFleet('web', [rome]), status)).toThrow("serves cluster 'oslo'");
});

test('a rolling restart does not begin while a proxy is unreachable', async () => {
  let now = 0;
  const clock = { now: () => now };
  const fleet = withTakenOver(newFleet('web', [rome]), { name: 'a', clusters: [] });
  const store = await FleetStore.load({ query: async () => [{ row: JSON.stringify(fleet) }] });
  const changes = new FleetChanges({ store, links: new ProxyLinks(clock, nodeRandom) }, { clock });
  now = 60_000;
  await expect(changes.restartProxies({ fleet: 'web', proxy: null, login: null })).rejects.toMatchObject({
    code: 'OBS_FLEET_UNREACHABLE',
  });
});

test('an expired join token and a wrong proxy key are refused', async () => {
  let wall = 0;
  const handlers = new Map();
  const service = new FleetService({
    calls: { onRequest: (op, handler) => handlers.set(op, handler) },
    leaders: { ask: (_tenant, _what, op, body) => handlers.get(op)(body) },
    clock: { now: () => nodeClock.now(), wall: () => wall },
    random: nodeRandom,
    open: () => null,
  });
  service.lead({ query: async () => [], run: async () => 1 });
  await service.operations.createFleet({ fleet: 'web' });
  const { joinToken } = await service.operations.addProxy({ fleet: 'web', proxy: 'a' });
  wall = 25 * 3_600e6;
  await expect(service.join(joinToken)).rejects.toMatchObject({ code: 'OBS_FLEET_TOKEN' });
  expect(() => service.sync({ proof: 'x', status: { name: 'a' } })).toThrow('proxy key is not valid');
});

test('deleting proxies revokes their tokens, except one that another proxy uses', () => {
  const member = (name, more = {}) => ({ name, invitation: null, tokenName: null, ...more });
  const deleted = [
    member('joined', { tokenName: 'j' }),
    member('silent', { fileToken: 's' }),
    member('running'),
    member('copy', { fileToken: 'c' }),
    member('unknown'),
    member('invited', { invitation: {} }),
  ];
  const reported = new Map(Object.entries({ joined: 'j', running: 'r', original: 'c' }));
  expect(revocationOf(deleted, [{ name: 'original' }], reported)).toEqual({
    tokenNames: ['j', 's', 'r'],
    steps: [
      'Revoke token j',
      'Revoke token s',
      'Revoke token r',
      'Token c stays valid, because original also uses it',
      'The token of unknown is unknown and stays valid; run obstandby token revoke',
    ],
  });
  expect(revocationOf([member('original'), deleted[3]], [], reported).tokenNames).toEqual(['c']);
});
