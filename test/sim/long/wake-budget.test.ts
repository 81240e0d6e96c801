/** What the wake of a cold tenant may cost, on a cluster of three with a standby site and an archive. */
import { expect, test, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import { totals } from '../clusters/costs.ts';
import { answersEarly, logInAndWrite, withSites } from '../clusters/wakes.ts';

/**
 * Until the first commit is acknowledged. The timers are those of all four servers, their routine work
 * included. A wait that misses its event takes longer after the election.
 */
const untilAnswered = { timers: 125, virtualMsAfterElection: 40 };
/** At both sites, until the tenant is cold again, with the settings of `init`. */
const untilCold = { archive: 79, flush: 85, login: 5, open: 4, sysCommit: 11 };

test('a wake stays within its budget', () =>
  withSites(async sites => {
    const { a, b, scheduler } = sites;
    await sites.pair();
    await sites.populate(1);
    const servers = [...servingAt(a), ...servingAt(b)];
    const [{ placement }] = await sites.list(a);
    const leader = a.servers.find(({ clusterAddress }) => clusterAddress === placement?.leader)?.serving;
    const answered = { at: 0, timers: 0 };
    const costs = await scheduler.costs.during(async () => {
      const timers = servers.map(({ process }) => vi.spyOn(process.clock, 'after'));
      const written = logInAndWrite(sites, must(leader, 'the last leader'), 't0');
      expect(answersEarly(must(leader, 'the last leader'), 't0')).toBe(true);
      await written;
      answered.at = scheduler.now;
      for (const spy of timers) {
        answered.timers += spy.mock.calls.length;
        spy.mockRestore();
      }
      await sites.untilCold();
    });
    const election = must(
      costs.find(({ kind }) => kind === 'election'),
      'an election',
    );
    const virtualMsAfterElection = answered.at - election.at;
    const spent: Record<string, number> = {
      ...totals(costs),
      timers: answered.timers,
      virtualMsAfterElection,
    };
    for (const [kind, budget] of Object.entries({ ...untilAnswered, ...untilCold })) {
      expect.soft(spent[kind], kind).toBeLessThanOrEqual(budget);
      expect.soft(spent[kind], `${kind} is counted`).toBeGreaterThan(0);
    }
  }));
