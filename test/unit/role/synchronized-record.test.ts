/** What a standby in maximum protection can still state after it has lost its lease. */
import { expect, test } from 'vitest';
import { copyOfReply, protectionOf } from '../../../src/role/protection/record.ts';
import { judgeProtection } from '../../../src/role/protection/verdict.ts';
import { command, freshCommand, restart, runUntil } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

function standbyAfterReply(mode, floorLsn) {
  const world = new World({ sites: 2, transport: 'network' });
  world.write();
  world.settle();
  const standby = world.site('B');
  const setting = { mode, maxLagMs: null, timeoutMs: 10, standby: { site: 'A', tenant: 'shop' } };
  const change = copyOfReply(standby.row, setting, { epoch: 1, floorLsn }, standby.end.lsn);
  world.command('B', { kind: 'protection', change });
  world.settle();
  world.crash('A');
  world.crash('B');
  restart(world, 'B');
  return { world, standby };
}

test.for([
  ['maximum-protection', 0, 'conditional'],
  ['maximum-protection', 99, 'uncertified'],
  ['maximum-availability', 0, 'uncertified'],
])('%s with the floor at %i is %s after a restart', ([mode, floorLsn, verdict]) => {
  const { world, standby } = standbyAfterReply(mode, floorLsn);
  command(world, 'B', 'activate');
  expect(standby.row.certificate.protection.verdict).toBe(verdict);
});

test('a failover that truncated the log and was rolled back leaves nothing to state', () => {
  const { world, standby } = standbyAfterReply('maximum-protection', 0);
  standby.unapplied = 1;
  world.command('B', freshCommand(world, 'activate'));
  runUntil(world, () => standby.row.step === 'F4');
  world.crash('B');
  restart(world, 'B');
  command(world, 'B', 'rollback');
  expect(protectionOf(standby.row).mode).toBe('maximum-protection');
  expect(judgeProtection(standby.row, standby.observe(), world.now).verdict).toBe('uncertified');
});

test('a standby that has less log than it confirmed gives up its promise until it has caught up', () => {
  const { standby } = standbyAfterReply('maximum-protection', 0);
  const promise = {
    enrolment: 'e',
    standby: { site: 'B', tenant: 'shop' },
    maxLagMs: 0,
    epoch: 1,
    version: 1,
  };
  const record = { ...protectionOf(standby.row), synchronizedIn: null, promise };
  const row = { ...standby.row, protection: record };
  const offered = { ...promise, floorLsn: 300, confirmedLsn: 200 };
  expect(copyOfReply(row, record, null, 200, offered)).toBeNull();
  expect(copyOfReply(row, record, null, 100, offered)).toEqual({
    kind: 'copy',
    setting: record,
    synchronizedIn: null,
  });
});
