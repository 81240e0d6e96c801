/**
 * Runs faults against two sites and an observer, each in a network namespace, with writers at both sites
 * throughout. Its arguments are a directory and the faults, which `auto-failover-faults.test.ts` lists.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { LocalObserver } from '../../../src/lab/local-observer.ts';
import { LocalSite } from '../../../src/lab/local-site.ts';
import { pairSites, untilFollowing } from '../../../src/lab/paired-sites.ts';
import { Network } from './network.ts';
import { protect, stateOf } from './pair.ts';
import { Writers } from './writers.ts';
import { deadlineMs, until } from '../../support/wait.ts';

const [directory, ...faults] = process.argv.slice(2);
const thresholdMs = 5_000;
const portOf = (address: string) => Number(address.split(':')[1]);

const network = new Network();
async function startSite(name: string) {
  const party = await network.addParty();
  const listen = { host: party.host };
  const server = new LocalSite(name, directory, process.env, { sql: listen, peer: listen, http: listen });
  server.wrapper = party.wrapper;
  await server.start();
  const { sqlAddress: sql, peerAddress } = server.addresses;
  return {
    party,
    server,
    sql,
    port: portOf(peerAddress),
    call: (operation, input) => server.api.call(operation, input),
  };
}
let [primary, standby] = [await startSite('rome'), await startSite('oslo')];
const third = await network.addParty();
const observer = new LocalObserver('observer', directory, process.env, { host: third.host });
observer.wrapper = third.wrapper;
await observer.start();

// The third tenant is asynchronous, so only the lease can stop its writes.
const names = await pairSites(primary.server, standby.server, 3);
const modes = {
  [names[0]]: { mode: 'maximum-protection' },
  [names[1]]: { mode: 'maximum-availability', timeoutMs: 2_000 },
};
const writers = names.map(name => new Writers(name));
for (const each of writers) {
  await each.prepare(primary.sql);
  each.start([primary.sql, standby.sql]);
}
const settings = { others: 'promote', thresholdMs, intervalMs: 0, reinstates: true };
await primary.call('auto-failover-enable', {
  observer: observer.address,
  secret: observer.secret,
  ...settings,
});

const allWriteAt = site => Promise.all(writers.map(each => each.writesAt(site.sql, deadlineMs)));

/** `P>S` is the link on which the primary site calls the standby site, and `O` the observer. */
function linkOf(text: string) {
  const ends = { P: primary, S: standby, O: { party: third, port: portOf(observer.address) } };
  const [from, to] = text.split('>').map(letter => ends[letter]);
  return { from: from.party, to: to.party, port: to.port };
}

/**
 * Applies the fault, checks what it must allow while it lasts, and ends it. Returns whether the sites changed
 * roles.
 */
async function suffer(fault: string): Promise<boolean> {
  const { server } = primary;
  if (fault === 'kill' || fault === 'pause') {
    await (fault === 'kill' ? server.kill() : server.pause());
    await allWriteAt(standby);
    await (fault === 'kill' ? server.start() : server.resume());
    return true;
  }
  const cut = fault.split(',');
  network.cut(cut.map(linkOf));
  const isLeased = !cut.includes('P>S') || !cut.includes('P>O');
  const failsOver = !isLeased && !cut.includes('S>O');
  if (failsOver) await allWriteAt(standby);
  // Long enough for a wrong failover, and for a primary that wrongly goes on.
  await sleep(failsOver ? thresholdMs / 2 : thresholdMs * 1.5);
  if (isLeased) for (const each of writers.slice(1)) await each.writesAt(primary.sql, deadlineMs);
  if (isLeased && !cut.includes('S>P')) await writers[0].writesAt(primary.sql, deadlineMs);
  if (!isLeased) {
    assert.equal((await stateOf(primary)).holdsLease, false);
    const since = performance.now();
    await sleep(1_000);
    const late = writers.flatMap(each =>
      each.acknowledged.filter(({ at, sentMs }) => at === primary.sql && sentMs > since),
    );
    assert.deepEqual(late, [], 'the primary site acknowledged writes without a lease');
  }
  // A standby site that reaches the observer before the primary site does may rightly take over.
  if (!isLeased && !failsOver) {
    network.cut([linkOf('S>O')]);
    await until(
      'the lease',
      () => stateOf(primary),
      ({ holdsLease }) => holdsLease,
    );
  }
  network.cut([]);
  return failsOver;
}

for (const fault of faults) {
  await protect(primary, modes);
  await allWriteAt(primary);
  const [old, since] = [primary, performance.now()];
  const hasFailedOver = await suffer(fault);
  if (hasFailedOver) [primary, standby] = [standby, primary];
  await allWriteAt(primary);
  await until(
    'the lease of the standby site',
    () => stateOf(standby),
    state => state.holdsLease && state.replaced === null,
  );
  await untilFollowing(standby.server, names.length);
  for (const [index, each] of writers.entries()) {
    each.assertOnePrimary(old.sql, since);
    if (modes[names[index]] === undefined) continue;
    await each.assertNothingLost(primary.sql);
    if (!hasFailedOver) continue;
    const certificate = await primary.call('certificate', { name: names[index] });
    assert.deepEqual(
      [certificate.automatic, certificate.forced, certificate.protection.verdict],
      [true, false, 'certified'],
    );
  }
  const count = writers.reduce((sum, each) => sum + each.acknowledged.length, 0);
  console.log(`@${fault}: ${hasFailedOver ? 'failed over' : 'stayed'}; ${count} acknowledged rows so far`);
}
process.exit(0);
