/** Data commands that meet a crash, an idle tenant or a recent role change, on two whole sites. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import type { Site } from '../clusters/server.ts';
import { firstSchema } from '../data-model/scripts.ts';
import { DataSites } from '../data-model/sites.ts';

/** Begins with the tenant `shop`, which is cold at both sites. */
class Case extends DataSites {
  readonly file = must(this.folder.changed(null, firstSchema(1)), 'a new file');
  readonly #script: (world: Case) => Promise<void>;

  constructor(script: (world: Case) => Promise<void>) {
    super(1);
    this.#script = script;
  }

  protected override async play(): Promise<Record<string, number>> {
    await this.install(this.a, this.archive.location);
    await this.pair();
    await this.exits(0, this.a, `tenant create shop --from-sqlite ${this.file} --foreign-keys on`);
    this.names.push('shop');
    await this.untilCold();
    await this.#script(this);
    return {};
  }

  async exits(expected: number, site: Site, line: string): Promise<string> {
    const { exitCode, output } = await this.command(site, line.split(' '));
    expect(exitCode, `${line}\n${output}`).toBe(expected);
    return output;
  }

  /** Kills the primary site when it next calls this method of the sys tenant. */
  killAt(method: 'updateTenant' | 'removeTenant'): void {
    const spy = vi.spyOn(SysTables.prototype, method).mockImplementationOnce(() => {
      void this.kill(this.a);
      return new Promise(() => {});
    });
    onTestFinished(() => spy.mockRestore());
  }
}

const play = (script: (world: Case) => Promise<void>) => new Case(script).run();

test('a repeated adoption does not take the remains of an interrupted one for the tenant', () =>
  play(async world => {
    const line = `tenant create late --if-not-exists --from-sqlite ${world.file} --foreign-keys on`;
    world.killAt('updateTenant');
    await world.exits(5, world.a, line);
    await world.exits(0, world.a, line);
    await world.scheduler.sleep(3_000);
    expect(await world.list(world.a)).toMatchObject([{ name: 'shop' }, { name: 'late' }]);
  }));

test('an adopted file is restorable from one time, which status and the listing name and restore accepts', () =>
  play(async world => {
    const { a, archive } = world;
    const { survival } = JSON.parse(await world.exits(0, a, 'status shop --json'));
    const { ranges } = await world.call(a, 'archive-list', { name: 'shop' });
    const from = survival.mistake.restorableFrom;
    expect(ranges).toMatchObject([{ fromScn: from }]);
    await world.exits(1, a, `restore early --from ${archive.location} --until-scn ${from - 1}`);
    await world.exits(0, a, `restore copy --from ${archive.location} --until-scn ${from}`);
  }));

test('the moment before a drop can be restored', () =>
  play(async world => {
    const { a, archive, now } = world;
    await world.exits(0, a, 'tenant drop shop --yes');
    await world.exits(0, a, `restore copy --from ${archive.location} --until-scn ${now}`);
  }));

test('an interrupted drop still removes the standby, and its archive expires', () =>
  play(async world => {
    world.killAt('removeTenant');
    await world.exits(5, world.a, 'tenant drop shop --yes');
    expect(await world.call(world.a, 'tenant-list-dropped')).toMatchObject([
      { isArchived: true, expireTime: expect.any(Number) },
    ]);
    await world.eventually(async () =>
      (await world.list(world.b)).length === 0 ? null : 'a standby is left',
    );
  }));

test('a site that has taken over an archive puts a new tenant there before its drop', () =>
  play(async world => {
    for (const line of [
      'switchover --all',
      'tenant create new',
      'tenant drop new --yes',
      'tenant undrop new',
    ])
      await world.exits(0, world.b, line);
  }));

test('new tenants get an archive and a standby after those that changed roles are dropped', () =>
  play(async world => {
    for (const line of ['switchover --all', 'tenant drop shop --yes', 'tenant create new'])
      await world.exits(0, world.b, line);
    await world.eventually(async () => {
      const [[primary], [standby]] = [await world.list(world.b), await world.list(world.a)];
      if (primary?.logMode !== 'ARCHIVELOG') return 'it has no archive';
      return standby?.name === 'new' ? null : 'it has no standby';
    });
  }));
