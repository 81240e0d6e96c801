/** A plan of the sys tenant whose rows change before it commits is discarded, and must leave no trace. */
import { expect, onTestFinished, test } from 'vitest';
import { ColdTable } from '../../../src/sys/cold-table.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

test('a cold primary that wakes while its handover is planned is not reported as given', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    let wakes = 0;
    const wakeMeanwhile = wrap(
      ColdTable.prototype,
      it => it.rewrite,
      async function (real, ids, change, ...rest) {
        for (const { row, record } of await this.standing(ids)) {
          if (row.role !== 'PRIMARY' || change(row, record)?.role !== 'STANDBY') continue;
          wakes += 1;
          await world.mustWrite(a, 't0');
        }
        return real(ids, change, ...rest);
      },
    );
    onTestFinished(applyPatches([wakeMeanwhile]));
    expect(await world.changeRoles(b, { kind: 'switchover' })).toMatchObject([{ state: 'done' }]);
    expect([wakes, await world.write(a, 't0')]).toEqual([1, false]);
    await world.mustWrite(b, 't0');
  }).run());
