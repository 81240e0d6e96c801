/** What the four sites and the command say during a healthy `tenant move`. */
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { transitionMs } from '../../../src/base/limits.ts';
import { Arrivals } from '../../../src/ops/move/arrivals.ts';
import { mover, TwoPairs } from '../clusters/move-runs.ts';
import { withoutCauses } from '../clusters/page-checks.ts';
import { run, succeed } from '../clusters/site-commands.ts';
import { applyPatches, wrap } from '../patch.ts';

test('a pair is ready as soon as it is protected, and the move of its only tenant raises no cause', () =>
  new TwoPairs({ tenants: 1 }, async world => {
    const { a, b, c, scheduler } = world;
    await succeed(a, 'protection --all maximum-availability');
    expect(await succeed(a, 'auto-failover enable --observer archive --others block')).toContain(
      'is enabled, and ready.',
    );
    await world.protect(c);
    await scheduler.sleep(transitionMs);
    const file = `${world.directory}/invitation`;
    writeFileSync(file, await world.invite(c));
    const move = `tenant move ${mover} --invitation-file ${file}`;
    expect((await run(b, move)).output).toContain('Run the command at a,');
    expect((await run(b, `protection ${mover} maximum-performance`)).output).toContain('at a,');
    expect((await run(b, `switchover ${mover} --to-standby`)).output).toContain('at a,');
    expect((await run(b, `tenant erase ${mover} --yes`)).output).toContain('is at a\n');

    // The first backup of a large tenant outlasts the role change.
    let securesAt = Number.POSITIVE_INFINITY;
    world.onStep = step => {
      if (step === 'opened') securesAt = scheduler.now + transitionMs + 1_000;
    };
    const slow = wrap(
      Arrivals.prototype,
      it => it.decide,
      (real, arrival, view) => real(arrival, scheduler.now < securesAt ? { ...view, lacks: 'time' } : view),
    );
    const undo = applyPatches([slow]);
    world.keepWriting();
    let output = '';
    const moving = async () => void (output = await succeed(a, move));
    await withoutCauses(world, world.all, moving, 1_000, 100).finally(undo);
    expect(output.match(/(?<=✓ )[^(\n]+\b/g)).toEqual([
      'begin the move to c',
      'copy the tenant',
      'switch over',
      'protect it at the new pair',
      'remove the old copies',
    ]);
  }).run());
