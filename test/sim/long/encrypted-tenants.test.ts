/** No row of an encrypted tenant reaches a plain archive (H11), under virtual time. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { CatalogueStore } from '../../../src/ops/catalogue/catalogue-store.ts';
import { EncryptedArchive, plainDataOf, rebuildSite } from '../clusters/encrypted-archive.ts';
import type { Site } from '../clusters/server.ts';
import { run, show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles, type SiteRolesOptions } from '../clusters/site-roles.ts';

interface Story {
  /** Runs while `t0` is still plain. */
  readonly before?: (world: SiteRoles) => Promise<unknown>;
  readonly options?: Partial<SiteRolesOptions>;
  readonly pauseMs?: number;
}

/** Encrypts `t0` at site A. The plain archive must get nothing of it during the script. */
const play = (script: (world: SiteRoles, archive: EncryptedArchive) => Promise<unknown>, story: Story = {}) =>
  new SiteRoles({ tenants: 2, ...story.options }, async world => {
    const archive = new EncryptedArchive(world);
    await world.scheduler.sleep(5_000);
    await story.before?.(world);
    await archive.move(world.a, 't0');
    const { incarnation } = await show(world, world.a, 't0');
    const plain = plainDataOf(world, incarnation);
    expect(plain).not.toEqual([]);
    await world.mustWrite(world.a, 't0');
    await world.scheduler.sleep(story.pauseMs ?? 15_000);
    await script(world, archive);
    await world.scheduler.sleep(15_000);
    expect(plain).toEqual(expect.arrayContaining(plainDataOf(world, incarnation)));
  }).run();

/** Leaves site B with the plain destination of a former primary. */
async function thereAndBack(world: SiteRoles): Promise<void> {
  for (const site of [world.b, world.a]) {
    await succeed(site, 'switchover --all');
    await world.mustWrite(site, 't0');
    await world.scheduler.sleep(10_000);
  }
}

function failOver(world: SiteRoles): Promise<string> {
  world.kill(world.a);
  return succeed(world.b, 'failover --all --primary-down');
}

async function mustFail(site: Site, line: string, code: string): Promise<string> {
  const { exitCode, output } = await run(site, line);
  expect(output).toContain(code);
  expect(exitCode).not.toBe(0);
  return output;
}

test.each([false, true])('a former primary does not return to its plain archive (cold: %s)', cools =>
  play(
    async (world, archive) => {
      if (cools) await world.untilCold();
      await failOver(world);
      await archive.untilArchived(world.b, 't0');
    },
    { before: thereAndBack, options: { cools } },
  ),
);

test.each([
  ['has never been primary', async () => {}],
  ['has been primary', thereAndBack],
])('the encryption holds if only the log has reached a site that %s', (_, prepare) =>
  play(
    async (world, archive) => {
      await failOver(world);
      expect(await world.missing(world.b, 't0')).toEqual([]);
      await archive.untilArchived(world.b, 't0');
    },
    {
      pauseMs: 100,
      before: async world => {
        await prepare(world);
        const learn = vi.spyOn(CatalogueStore.prototype, 'learn').mockResolvedValue();
        onTestFinished(() => learn.mockRestore());
      },
    },
  ),
);

test.each([false, true])('a site without the right key refuses a switchover (cold: %s)', cools =>
  play(
    async (world, archive) => {
      const { a, b } = world;
      if (cools) await world.untilCold();
      archive.removeKey();
      await mustFail(b, 'switchover --all', 'OBS_ARCHIVE_NOT_INHERITED');
      archive.putKey('b');
      await mustFail(b, 'switchover t0', 'OBS_ARCHIVE_NOT_INHERITED');
      for (const name of world.names)
        expect(await show(world, a, name)).toMatchObject({ role: 'PRIMARY', roleEpoch: world.firstEpoch });
      archive.putKey();
      await succeed(b, 'switchover --all');
      await archive.untilArchived(b, 't0');
    },
    { options: { cools } },
  ),
);

test('after a failover without the key, nothing is archived and status says what to do', () =>
  play(
    async (world, archive) => {
      const { b } = world;
      archive.removeKey();
      await failOver(world);
      await world.mustWrite(b, 't0');
      for (const restarts of [false, true]) {
        if (restarts) {
          world.kill(b);
          await world.start(b);
        }
        await world.scheduler.sleep(20_000);
        expect(await mustFail(b, 'status', 'key file')).toContain('obstandby archive dest t0 URI');
      }
      await mustFail(b, `archive dest t0 ${world.archive.location}`, 'OBS_ARCHIVE_KEY_REQUIRED');
      archive.putKey();
      await world.start(world.a);
      await archive.untilArchived(b, 't0');
    },
    { before: thereAndBack },
  ));

test('no command gives an encrypted tenant a plain destination or backup by mistake', () =>
  play(async ({ a, b, archive }) => {
    await succeed(a, 'archive stop t0');
    for (const site of [a, b])
      for (const line of [`archive dest t0 ${archive.location}`, `backup t0 --to ${archive.location}`])
        await mustFail(site, line, 'OBS_ARCHIVE_KEY_REQUIRED');
    await mustFail(a, 'archive dest t0 ', 'OBS_ARCHIVE_KEY_REQUIRED');
    await mustFail(b, `archive dest t0 ${archive.location} --unencrypted`, 'OBS_ARCHIVE_KEY_REQUIRED');
  }));

test("an operator can end the encryption at the primary's site, and that follows the tenant too", () =>
  new SiteRoles({ tenants: 1 }, async world => {
    const { a, b, archive, scheduler } = world;
    const encrypted = new EncryptedArchive(world);
    await scheduler.sleep(5_000);
    await encrypted.move(a, 't0');
    await succeed(b, 'switchover t0');
    await encrypted.untilArchived(b, 't0');
    await scheduler.sleep(5_000);
    for (const line of ['stop t0', `dest t0 ${archive.location} --unencrypted`, 'start t0'])
      await succeed(b, `archive ${line}`);
    world.kill(b);
    await world.start(b);
    for (const site of [b, a]) {
      if (site === a) await succeed(a, 'switchover t0');
      await world.mustWrite(site, 't0');
      await scheduler.sleep(20_000);
      expect((await show(world, site, 't0')).archive).toMatchObject({
        dest: archive.location,
        state: 'DOING',
      });
    }
  }).run());

test('a takeover from the plain archive does not continue an encrypted tenant there', () =>
  play(
    async world => {
      const { b, archive } = world;
      await rebuildSite(world);
      await succeed(
        b,
        `restore --all --from ${archive.location} --take-over --primary-down --include-uncertain`,
      );
      await world.mustWrite(b, 't0');
      await world.scheduler.sleep(10_000);
      await mustFail(b, 'status', 'OBS_ARCHIVE_KEY_REQUIRED');
    },
    { options: { tenants: 1 } },
  ));

test('copies of an encrypted tenant are encrypted, or not archived', () =>
  play(async (world, archive) => {
    const { a, b } = world;
    await world.call(a, 'tenant-sign-up', { name: 'branch', template: 't0', secret: 's'.repeat(32) });
    const copies = [
      [a, 'here'],
      [b, 'there'],
    ] as const;
    for (const [site, name] of copies) {
      await succeed(site, `restore ${name} --from ${archive.location}&tenant=t0`);
      await succeed(site, `failover ${name}`);
    }
    for (const name of ['branch', 'here']) await archive.untilArchived(a, name);
    await world.scheduler.sleep(10_000);
    await mustFail(b, 'status', 'OBS_ARCHIVE_KEY_REQUIRED');
    for (const [site, name] of [...copies, [a, 'branch'] as const])
      expect(plainDataOf(world, must(await show(world, site, name), name).incarnation)).toEqual([]);
  }));

/** Opens a copy of `t0` at site B, which has never written to the encrypted archive. Site A follows it. */
async function openCopy(world: SiteRoles, archive: EncryptedArchive): Promise<string> {
  const { a, b } = world;
  await succeed(b, 'switchover t1');
  await succeed(b, `restore copy --from ${archive.location}&tenant=t0`);
  await succeed(b, 'failover copy');
  await world.mustWrite(b, 'copy');
  await world.scheduler.sleep(40_000);
  return (await show(world, a, 'copy')).incarnation;
}

test.each(['switchover copy', 'failover copy --primary-down'])(
  'a copy without a destination still needs a key after %s',
  line =>
    play(async (world, archive) => {
      const incarnation = await openCopy(world, archive);
      if (line.startsWith('failover')) world.kill(world.b);
      await succeed(world.a, line);
      await world.mustWrite(world.a, 'copy');
      await world.scheduler.sleep(20_000);
      expect(plainDataOf(world, incarnation)).toEqual([]);
      await archive.untilArchived(world.a, 'copy');
    }),
);

test('an encrypted source counts although the primary last reported a plain archive', () =>
  play(
    async (world, archive) => {
      const { b } = world;
      await succeed(b, `standby source t0 --location ${archive.location}`);
      await world.scheduler.sleep(15_000);
      expect(await world.missing(b, 't0')).toEqual([]);
      await mustFail(b, `archive dest t0 ${world.archive.location}`, 'OBS_ARCHIVE_KEY_REQUIRED');
      world.kill(world.a);
      await succeed(b, 'failover t0 --primary-down');
      await world.mustWrite(b, 't0');
      await mustFail(b, `backup t0 --to ${world.archive.location}`, 'OBS_ARCHIVE_KEY_REQUIRED');
    },
    {
      before: async world => {
        const learn = vi.spyOn(CatalogueStore.prototype, 'learn').mockResolvedValue();
        onTestFinished(() => learn.mockRestore());
        await succeed(world.b, `standby source t0 --location ${world.archive.location}`);
      },
    },
  ));

test('only an explicit order gives a copy a plain destination', () =>
  play(async (world, archive) => {
    const { a, b } = world;
    const plain = world.archive.location;
    const incarnation = await openCopy(world, archive);
    for (const site of [b, a]) {
      await mustFail(site, `archive dest copy ${plain}`, 'OBS_ARCHIVE_KEY_REQUIRED');
      // A backup goes only where the log is.
      await mustFail(site, `backup copy --to ${plain}`, 'OBS_ARCHIVE_FOREIGN');
    }
    expect(plainDataOf(world, incarnation)).toEqual([]);
    await succeed(b, `restore closed --from ${archive.location}&tenant=t0`);
    await mustFail(b, `archive dest closed ${plain}`, 'OBS_ARCHIVE_KEY_REQUIRED');
    for (const line of [`archive dest copy ${plain} --unencrypted`, 'archive start copy', 'backup copy'])
      await succeed(b, line);
    await succeed(a, 'switchover copy');
    await world.scheduler.sleep(20_000);
    expect((await show(world, a, 'copy')).archive).toMatchObject({ dest: plain, state: 'DOING' });
  }));
