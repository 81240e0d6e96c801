/** The queue of logins at one source server. */
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { Urgency } from '../../../src/base/urgency.ts';
import { dormantLoginGapMs, pullLoginsMax } from '../../../src/standby/limits.ts';
import { SourceServers } from '../../../src/standby/network/source-servers.ts';
import { VirtualTime } from '../../support/sim/virtual-time.ts';

const address = { host: 'a', port: 1 };
const connection = { useLinks() {} };

test('a thousand logins are bounded, and an urgent one overtakes them', async () => {
  const clock = new VirtualTime();
  const servers = new SourceServers({ clock });
  const order = [];
  let [running, runningMax] = [0, 0];
  const login = (name, demand = 'owed') => {
    const urgency = new Urgency(clock);
    urgency.ask(demand);
    const connect = async () => {
      order.push(name);
      running += 1;
      runningMax = Math.max(runningMax, running);
      await clock.pause(2);
      running -= 1;
      return connection;
    };
    return servers.login(address, connect, urgency);
  };
  await clock.until(
    Promise.all([...Array.from({ length: 1_000 }, (_, index) => login(index)), login('urgent', 'client')]),
  );
  expect(runningMax).toBe(pullLoginsMax);
  expect(order.indexOf('urgent')).toBe(pullLoginsMax);
});

test('a server that does not respond fails all who wait, and is then probed by one at a time', async () => {
  const clock = new VirtualTime();
  const servers = new SourceServers({ clock });
  let attempts = 0;
  const silent = async () => {
    attempts += 1;
    await clock.pause(3_000);
    throw new ObError('OBS_PEER_UNREACHABLE', { address: 'a:1', why: 'ETIMEDOUT' });
  };
  const many = login =>
    clock.until(Promise.allSettled(Array.from({ length: 100 }, () => servers.login(address, login))));
  expect(new Set((await many(silent)).map(({ reason }) => reason.code))).toEqual(
    new Set(['OBS_PEER_UNREACHABLE']),
  );
  expect(attempts).toBe(pullLoginsMax);
  await clock.run(100);
  await many(silent);
  expect(attempts).toBe(pullLoginsMax + 1);
  await clock.run(100);
  await servers.login(address, () => Promise.resolve(connection));
  expect((await many(() => Promise.resolve(connection))).every(({ status }) => status === 'fulfilled')).toBe(
    true,
  );
});

test('logins slow down while they find dormant tenants, but not one that is asked for, nor those after a success', async () => {
  const clock = new VirtualTime();
  const servers = new SourceServers({ clock });
  const pulls = Array.from({ length: 1_000 }, (_, index) => ({ index, urgency: new Urgency(clock) }));
  const tried = [];
  let isDormant = true;
  const login = async pull => {
    tried.push(pull.index);
    if (isDormant) throw new ObError('OBS_PEER_NOT_READY', { isWaking: true });
    return connection;
  };
  const all = Promise.allSettled(pulls.map(pull => servers.login(address, () => login(pull), pull.urgency)));
  await clock.run(20 * dormantLoginGapMs);
  expect(tried.length).toBeLessThan(40);
  pulls[900].urgency.ask('peer');
  await clock.run(1);
  expect(tried).toContain(900);
  isDormant = false;
  await clock.run(4 * dormantLoginGapMs);
  expect(tried).toHaveLength(pulls.length);
  await all;
});
