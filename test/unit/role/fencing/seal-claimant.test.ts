/** A failover that is forced past a seal in the archive, on which another site may have opened (W4). */
import { expect, test } from 'vitest';
import { checkAll } from '../../../sim/role/invariants/all.ts';
import { mutants } from '../../../sim/role/mutants.ts';
import { command, freshCommand, primaries, restart, runUntil } from '../../../sim/role/scenario.ts';
import { World, type WorldOptions } from '../../../sim/role/world.ts';

interface Story {
  readonly form: 'one command' | 'two commands';
  /** The archive when A returns. */
  readonly archive: 'readable' | 'corrupt';
  /** Whether C has all of A's log. If not, it lacks one write. */
  readonly hasSeal: boolean;
}

/** A seals its log. With `opens`, B opens on that seal and takes two writes, and A does not hear of it. */
function sealed({ form, hasSeal }: Story, opens: boolean, options: Partial<WorldOptions> = {}): World {
  const world = new World({ sites: 3, transport: 'both', check: checkAll, ...options });
  const [a, b] = [world.site('A'), world.site('B')];
  world.write();
  world.settle();
  if (!hasSeal) world.stalled.add('C');
  world.write();
  world.settle();
  if (form === 'one command') {
    world.command('B', freshCommand(world, 'switchover'));
    runUntil(world, () => b.row.step === 'O4');
  } else {
    world.command('A', freshCommand(world, 'switchover-to-standby'));
    world.settle();
    if (opens) world.command('B', freshCommand(world, 'switchover-to-primary'));
  }
  if (opens) runUntil(world, () => b.row.step === 'O6');
  else world.crash('B');
  world.crash('A');
  world.settle();
  world.write();
  world.write();
  expect(a.row.sealed).toMatchObject({ arbiter: 'archive', target: null });
  expect(primaries(world)).toEqual(opens ? ['B'] : []);
  world.crash('B');
  return world;
}

/** Returns the count of the certificate after A, and then B, have returned. */
function force(world: World, site: string, { archive }: Story): number | null | undefined {
  // The failover copies no log from the archive. It overrules B's claim if it can, as it would lose a tie.
  world.stalled.add(site);
  if (archive === 'corrupt' || world.chain.head().site === 'A') world.chain.fault = 'corrupt';
  restart(world, site);
  command(world, site, 'activate', true);
  expect(primaries(world)).toEqual([site]);
  if (archive === 'readable') world.chain.fault = null;
  for (const name of ['A', 'B', 'B']) restart(world, name);
  expect(world.site(site).row.unfenced).toBeNull();
  return world.site(site).row.certificate?.lostTransactions;
}

const stories = (['one command', 'two commands'] as const).flatMap(form =>
  (['readable', 'corrupt'] as const).flatMap(archive =>
    [true, false].map((hasSeal): Story => ({ form, archive, hasSeal })),
  ),
);

/** Only the archive shows who has opened on a seal that no site asked for. */
const isUnknown = ({ form, archive }: Story): boolean => form === 'two commands' && archive === 'corrupt';

test.for(stories)(
  'the count includes the writes of the site that opened: $form, $archive archive, seal at C: $hasSeal',
  story => {
    expect(force(sealed(story, true), 'C', story)).toBe(isUnknown(story) ? null : story.hasSeal ? 2 : 3);
  },
);

test.for(stories)(
  "the count is the sealed site's if no site opened: $form, $archive archive, seal at C: $hasSeal",
  story => {
    expect(force(sealed(story, false), 'C', story)).toBe(isUnknown(story) ? null : story.hasSeal ? 0 : 1);
  },
);

test('W4 catches a notice that ends at the sealed site', () => {
  const story: Story = { form: 'one command', archive: 'corrupt', hasSeal: true };
  const mutant = mutants['the notice of a failover ends at the site that was followed'];
  expect(() => force(sealed(story, true, { mutant }), 'C', story)).toThrow(/^W4: .* says 0 lost, 2 are/);
});

test('the site that asked for the seal gets its count without the archive', () => {
  const story: Story = { form: 'one command', archive: 'corrupt', hasSeal: true };
  expect(force(sealed(story, false), 'B', story)).toBe(0);
});
