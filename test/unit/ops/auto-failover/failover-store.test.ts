/** The stored state of automatic failover. */
import { expect, onTestFinished, test } from 'vitest';
import { FailoverStore } from '../../../../src/ops/auto-failover/failover-store.ts';
import { nodeClock } from '../../../../src/platform/clock.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { newSiteState } from '../../../../src/role/observer/site-core.ts';
import { wholeEpoch } from '../../../../src/role/observer/waivers.ts';
import { newStandbyRow } from '../../../../src/role/row.ts';
import { SecretBox } from '../../../../src/rpc/secret-box.ts';
import { runSysCall } from '../../../../src/sys/calls.ts';
import { sysMigrations } from '../../../../src/sys/sys-schema.ts';
import { SysSession } from '../../../../src/sys/sys-session.ts';
import { SysTables } from '../../../../src/sys/sys-tables.ts';
import { DirectEngine } from '../../../support/direct-engine.ts';

const box = new SecretBox(new Uint8Array(32).fill(7), nodeRandom);
const observer = { address: 'obs:2889', secret: 'the secret' };
const stored = { observer, user: 'site:1', state: newSiteState({ id: 'one', observeOnly: false }) };

async function enrolled() {
  const direct = new DirectEngine();
  onTestFinished(() => direct.close());
  const { engine } = direct;
  const tables = await SysTables.open(engine, box);
  await tables.insertRole(1002, newStandbyRow({ tenant: 'shop', incarnation: 'i', site: 'a' }, 1, []));
  const session = new SysSession(engine);
  const store = new FailoverStore(session, box, nodeClock);
  store.replace(stored);
  await store.saved;
  return { engine, tables, session, store };
}

test('the state and the newest waivers are loaded again, until the next enrolment', async () => {
  const { store, session } = await enrolled();
  const waiver = { incarnation: 'i', epoch: 1, version: wholeEpoch };
  store.save(null, [{ ...waiver, version: 3 }, waiver]);
  await store.saved;
  expect(await store.load()).toEqual({ stored, waivers: [waiver] });
  expect(JSON.stringify(await session.query('SELECT * FROM __obs_auto_failover'))).not.toContain(
    observer.secret,
  );
  store.replace(stored);
  await store.saved;
  expect((await store.load()).waivers).toEqual([]);
});

test('while the site is enrolled, sys has a marker, and every tenant needs the lease', async () => {
  const { engine, tables, session, store } = await enrolled();
  const versionFound = async () => (await session.query('SELECT max(version) AS v FROM __obs_version'))[0].v;
  expect(await versionFound()).toBeGreaterThan(sysMigrations.length);
  const reopened = await SysTables.open(engine, box);
  expect(await runSysCall(reopened, 'unitState', [1002, true, true, false])).toMatchObject({
    needsLease: true,
  });

  store.save({ ...stored, state: { ...stored.state, phase: 'off' } }, []);
  await store.saved;
  expect(await versionFound()).toBe(sysMigrations.length);
  expect(await runSysCall(tables, 'unitState', [1002, true, true, false])).not.toHaveProperty('needsLease');
});
