/**
 * Role changes while the archive refuses: a forced failover always finishes, and every refusal names the way
 * out.
 */
import { describe, expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { ObError } from '../../../src/base/errors.ts';
import { roleEpoch } from '../../../src/base/scalars.ts';
import { roleAdvice } from '../../../src/replica/leader/next-step.ts';
import { archiveFaults } from '../../sim/role/chain.ts';
import { checkAll, checkAtRest } from '../../sim/role/invariants/all.ts';
import { command, freshCommand, primaries, refusalOf, restart, runUntil } from '../../sim/role/scenario.ts';
import { type Transport, World } from '../../sim/role/world.ts';

function pair(transport: Transport = 'both'): World {
  const world = new World({ sites: 2, transport, check: checkAll });
  world.write();
  world.settle();
  return world;
}

function errorOf(world: World, token: number): ObError {
  const outcome = must(world.replies.get(token), 'reply to a command');
  if (outcome.kind === 'ok') throw new Error('the command succeeded');
  return outcome.error;
}

function stopAt(world: World, site: string, step: string): void {
  runUntil(world, () => world.site(site).row.step === step);
}

describe.each(archiveFaults)('an archive that is %s', fault => {
  test('refuses an unforced failover; a forced one fences it later, after a restart too', () => {
    const world = pair('archive');
    const b = world.site('B');
    world.crash('A');
    world.chain.fault = fault;
    const { code, hint } = errorOf(world, command(world, 'B', 'activate'));
    expect(code).toMatch(/^OBS_ARCHIVE_/);
    expect(hint).toContain('obstandby failover shop --skip-archive');
    expect(b.row.operation).toBeNull();

    command(world, 'B', 'activate', true);
    expect(primaries(world)).toEqual(['B']);
    expect(b.row.unfencedArchive).toMatchObject({ epoch: 2, why: expect.stringContaining(code) });

    world.crash('B');
    world.chain.fault = null;
    restart(world, 'B');
    restart(world, 'A');
    expect(b.row.unfencedArchive).toBeNull();
    expect(world.chain.head()).toMatchObject({ epoch: 2, site: 'B' });
    checkAtRest(world);
  });

  test.each(['rollback', 'activate'] as const)('does not stop %s after a failover stopped at F4', kind => {
    const world = pair();
    world.crash('A');
    world.command('B', freshCommand(world, 'activate'));
    stopAt(world, 'B', 'F4');
    world.chain.fault = fault;
    world.settle();
    expect(errorOf(world, command(world, 'B', 'resume')).hint).toContain('--skip-archive');
    expect(refusalOf(world, command(world, 'B', kind, true))).toBeNull();
    expect(world.site('B').row.operation).toBeNull();
  });

  test('is no reason to force the target of a switchover, whose primary may still accept writes', () => {
    const world = pair();
    world.chain.fault = fault;
    const { hint } = errorOf(world, command(world, 'B', 'switchover'));
    expect(hint).not.toContain('--force');
    expect(hint).toContain('obstandby rollback shop');
    const view = must(world.site('B').core, 'core of B').view();
    expect(
      roleAdvice({ name: 'shop', view, source: null, hasHeard: true, unarchived: null, followers: [] })?.text,
    ).toContain('. If the other site is lost, promote');
    expect(refusalOf(world, command(world, 'B', 'rollback'))).toBeNull();
    expect(primaries(world)).toEqual(['A']);
  });

  test.each([
    ['A', 'S5'],
    ['B', 'O4'],
  ])('leaves a way out of a switchover that it stopped at site %s, step %s', (site, step) => {
    const world = pair();
    world.command('B', freshCommand(world, 'switchover'));
    stopAt(world, site, step);
    world.chain.fault = fault;
    world.settle();
    command(world, 'B', 'rollback');
    expect(world.site('B').row.operation).toBeNull();
    // Another standby might open through the archive, so the rollback cannot reopen the primary.
    expect(errorOf(world, command(world, 'A', 'rollback')).hint).toContain('obstandby failover shop --force');
    expect(primaries(world)).toEqual([]);
    const sealedLog = [...world.site('A').log];
    expect(refusalOf(world, command(world, 'A', 'activate', true))).toBeNull();
    expect(primaries(world)).toEqual(['A']);
    expect(world.site('A').log.slice(0, sealedLog.length)).toEqual(sealedLog);
    world.chain.fault = null;
    restart(world);
    checkAtRest(world);
  });
});

test('a forced failover opens above the claim that a read-only archive shows', () => {
  const world = new World({ sites: 3, transport: 'both' });
  world.crash('A');
  world.chain.claims.push({ epoch: roleEpoch(2), site: 'C', operationId: 'another' });
  world.chain.fault = 'read-only';
  command(world, 'B', 'activate', true);
  world.chain.fault = null;
  restart(world);
  expect(primaries(world)).toEqual(['B']);
  expect(world.chain.head()).toMatchObject({ epoch: 3, site: 'B' });
});

test('a forced failover that is resumed without the archive does not open below its own claim', () => {
  const world = new World({ sites: 3, transport: 'both' });
  world.crash('A');
  world.chain.claims.push({ epoch: roleEpoch(2), site: 'C', operationId: 'another' });
  world.command('B', freshCommand(world, 'activate', true));
  runUntil(world, () => world.chain.head().epoch === 3);
  world.crash('B');
  world.chain.fault = 'gone';
  restart(world, 'B');
  command(world, 'B', 'resume');
  expect(world.site('B').row).toMatchObject({ role: 'PRIMARY', epoch: 3 });
});

test.each([false, true])('a failover reads the archive that its primary reported, forced: %s', force => {
  const world = pair('one archive');
  world.cut.add('B>A');
  world.write();
  world.settle();
  world.crash('A');
  expect(refusalOf(world, command(world, 'B', 'activate', force))).toBeNull();
  expect(world.site('B').row.certificate?.cutLsn).toBe(world.site('A').log.length);
  expect(world.chain.head().epoch).toBe(1);
});

test('a failover takes from an older archive only the log before the fork point', () => {
  const world = new World({ sites: 3, transport: 'one archive' });
  const [b, c] = [world.site('B'), world.site('C')];
  world.stalled.add('C');
  world.write();
  world.settle();
  world.stalled.add('B');
  world.write();
  world.settle();
  world.crash('A');
  world.chain.up = false;
  command(world, 'B', 'activate');
  const fork = must(b.row.opening, 'opening of B').cut;
  expect(world.chain.log.length).toBeGreaterThan(fork.lsn);
  c.restoreSource = b.address;
  restart(world);
  world.crash('B');
  world.stalled.clear();
  world.chain.up = true;
  expect(c.row.epoch).toBe(2);
  expect(c.end.lsn).toBeLessThan(fork.lsn);
  command(world, 'C', 'activate', true);
  expect(c.row.opening).toMatchObject({ epoch: 3, cut: fork });
});
