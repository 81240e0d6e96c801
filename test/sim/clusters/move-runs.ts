/**
 * A tenant moves from the pair a, b to the pair c, d, both with automatic failover, while a client writes.
 * The seed chooses steps of the move, and the sites that crash when one has been taken.
 */
import { mkdirSync } from 'node:fs';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { Arrivals } from '../../../src/ops/move/arrivals.ts';
import { Departures } from '../../../src/ops/move/departures.ts';
import { invitedUser } from '../../../src/ops/site/pairing/invitation-text.ts';
import type { Mutant } from '../mutation.ts';
import { applyPatches, type Patch, wrap } from '../patch.ts';
import { check } from './protected-runs.ts';
import type { Server, Site } from './server.ts';
import { findings, namesAt, run, show, succeed } from './site-commands.ts';
import { SiteRoles, type SiteRolesOptions, unlessRefused } from './site-roles.ts';

export const mover = 't0';

export class TwoPairs extends SiteRoles {
  c: Site;
  d: Site;
  newArchive: string;
  onStep: (step: string) => void = () => {};
  longestPauseMs = 0;
  #isWriting = false;

  constructor(options: Partial<SiteRolesOptions>, script: (world: TwoPairs) => Promise<void>) {
    super({ tenants: 2, ...options }, async () => {
      await this.#addPair();
      const undo = applyPatches(this.#patches());
      await script(this).finally(undo);
      this.#isWriting = false;
    });
  }

  get all(): Site[] {
    return [this.a, this.b, this.c, this.d];
  }

  async #addPair(): Promise<void> {
    [this.c, this.d] = [this.addSite('c'), this.addSite('d')];
    for (const { servers } of [this.c, this.d])
      servers[0].coolAfter(this.a.servers[0].config.tenant.coolAfterMs);
    await Promise.all([this.start(this.c), this.start(this.d)]);
    mkdirSync(`${this.directory}/second`);
    this.newArchive = `file://${this.directory}/second`;
    for (const site of [this.c, this.d])
      await this.eventually('it has an archive', async () => {
        await this.call(site, 'archive-default', { dest: this.newArchive });
        return true;
      });
    await this.call(this.d, 'standby-follow', await this.call(this.c, 'standby-credential', { site: 'd' }));
    await this.scheduler.sleep(3_000);
  }

  async protect(...sites: Site[]): Promise<void> {
    for (const site of sites) {
      await succeed(site, 'protection --all maximum-availability --standby-timeout 1s');
      const enable =
        'auto-failover enable --observer archive --others leave --threshold 5s --min-interval 1s';
      await this.eventually('it is enabled', async () => (await run(site, enable)).exitCode === 0);
    }
    await this.untilReady(this.a);
  }

  untilReady(site: Site): Promise<void> {
    return this.eventually(`W47: the pair of ${site.name} could fail all its tenants over`, async () => {
      const { takeovers } = (await this.call(site, 'site-status')).autoFailover;
      const count = takeovers.reduce((sum, { synchronous }) => sum + synchronous, 0);
      return count === (await namesAt(this, site)).length;
    });
  }

  /** The simulator has no TLS, so the invitation is redeemed directly, for a credential without pins. */
  #patches(): Patch[] {
    return [
      wrap(
        Departures.prototype,
        it => it.redeem,
        (_, invitation, offer) => {
          const { site } = this.all.find(({ name }) => name === invitation.site).servers[0].serving.parts;
          const request = { kind: 'tenant', claim: '1'.repeat(64), pin: '1'.repeat(32), offer };
          return site.control().redeem(invitedUser(invitation), request, offer.site);
        },
      ),
      wrap(
        Arrivals.prototype,
        it => it.admit,
        async (real, ...all) => {
          const arrival = await real(...all);
          return { ...arrival, secret: arrival.secret.split('_', 3).join('_') };
        },
      ),
      ...[Departures, Arrivals].map(side =>
        wrap(
          side.prototype,
          it => it.perform,
          async (real, move, step, course) => {
            const pace = await real(move, step, course);
            if (step.kind !== 'rest') this.#took(step.stage ?? step.kind);
            return pace;
          },
        ),
      ),
    ];
  }

  protected override reached(_server: Server, step: string): void {
    this.#took(step);
  }

  #took(step: string): void {
    this.tell(`step ${step}`);
    this.onStep(step);
  }

  async invite(site: Site, name = mover): Promise<string> {
    return (await this.call(site, 'invitation-create', { kind: 'tenant', invitee: name })).invitation;
  }

  async move(from: Site, to: Site, name = mover): Promise<unknown> {
    return this.call(from, 'tenant-move', { name, secret: await this.invite(to, name) });
  }

  /** The sites whose engine takes the tenant's writes. A replaced primary that lacks its lease takes none. */
  get writers(): Site[] {
    return this.all.filter(({ servers }) =>
      servers.some(({ serving }) => serving?.parts.registry.find(mover)?.leadership?.local.writable === true),
    );
  }

  /** Writes at every site that would take it, so that a second primary shows as a lost commit. */
  keepWriting(): void {
    this.#isWriting = true;
    const write = async (): Promise<void> => {
      for (let writtenAt = this.scheduler.now; this.#isWriting; await this.scheduler.sleep(200)) {
        const { writers } = this;
        const pairs = new Set(writers.map(site => this.sites.includes(site)));
        check(pairs.size <= 1, `W47: ${writers.map(({ name }) => name).join(' and ')} are both primary`);
        for (const site of writers) {
          if (!(await this.write(site, mover))) continue;
          this.longestPauseMs = Math.max(this.longestPauseMs, this.scheduler.now - writtenAt);
          writtenAt = this.scheduler.now;
        }
      }
    };
    write().catch(error => this.#isWriting && this.scheduler.fail(error));
  }

  /** Waits until the move has ended everywhere, and returns the site that has the tenant. */
  async untilSettled(): Promise<Site> {
    let owner: Site;
    await this.eventually('W47: one pair has the tenant, and the other has no copy', async () => {
      const holders: Site[] = [];
      for (const site of this.all) if ((await namesAt(this, site)).includes(mover)) holders.push(site);
      const isMoving = this.all.some(
        ({ servers }) => servers[0].serving?.parts.site.started?.catalogue.ports.site().moves?.length > 0,
      );
      for (const site of holders) if ((await show(this, site, mover)).role === 'PRIMARY') owner = site;
      const isWhole = ['a,b', 'c,d'].includes(holders.map(({ name }) => name).join());
      return !isMoving && isWhole && holders.includes(owner) && this.write(owner, mover);
    });
    const missing = await this.missing(owner, mover);
    check(missing.length === 0, `W47: ${owner.name} lacks the acknowledged rows ${missing.join()}`);
    return owner;
  }
}

const steps = [
  ['copying', 'copy', 'copied', 'mark', 'order'],
  ['T1', 'S3', 'S4', 'S5', 'S6', 'O3', 'O4', 'O6', 'O7', 'O8'],
  ['switch', 'opened', 'secured', 'release', 'finish'],
].flat();

/** A pair restarts, or one site stays down until its partner has failed over. */
type Fault = 'old pair' | 'new pair' | 'old site' | 'new site';

/** Each is one seed. Its moves go back and forth, so a later one meets what the earlier ones have left. */
const plans: readonly (readonly [step: string, fault: Fault])[][] = [
  ...(['old pair', 'new pair'] as const).flatMap(fault =>
    [0, 1, 2, 3].map(rest => steps.filter((_, at) => at % 4 === rest).map(step => [step, fault] as const)),
  ),
  ...(['old site', 'new site'] as const).flatMap(fault =>
    ['opened', 'copied', 'O4', 'secured'].map(step => [[step, fault] as const]),
  ),
];
export const moveSeeds = plans.map((_, index) => index + 1);

/** The old copies may go only once the new pair could lose its primary, or its machines. */
async function mustBeSecured(world: TwoPairs, pair: readonly Site[]): Promise<void> {
  if (pair.some(({ servers }) => servers[0].serving === null)) return;
  const copies: TenantInfo[] = [];
  for (const site of pair) copies.push(await unlessRefused(show(world, site, mover)));
  const isSafe = copies.every(Boolean) && copies.some(({ archive }) => archive?.lastBackupTime);
  check(isSafe, 'W47: the old copies go before the new pair has a standby and a backup');
}

/** Returns the site that has the tenant afterwards. */
async function moveWithCrash(world: TwoPairs, from: Site, crashAt: string, fault: Fault): Promise<Site> {
  const { a, b, c, d, scheduler } = world;
  const [old, next] = world.sites.includes(from)
    ? [
        [a, b],
        [c, d],
      ]
    : [
        [c, d],
        [a, b],
      ];
  const crashed = { 'old pair': old, 'new pair': next, 'old site': [from], 'new site': [next[0]] }[fault];
  world.tell(`the ${fault} is to crash at ${crashAt}`);
  world.onStep = step => {
    if (step !== crashAt) return;
    world.onStep = () => {};
    for (const site of crashed) world.kill(site);
  };
  const checkRelease = wrap(
    Departures.prototype,
    it => it.perform,
    async (real, move, step) => {
      if (step.kind === 'release') await mustBeSecured(world, next).catch(error => scheduler.fail(error));
      return real(move, step);
    },
  );
  const undo = applyPatches([checkRelease]);
  try {
    const moving = world.move(from, next[0]).catch(error => world.tell(error.message));
    if (crashAt === 'copying') void scheduler.sleep(70).then(() => world.onStep(crashAt));
    await world.eventually(`the move reaches ${crashAt}`, async () => crashed.every(({ isDown }) => isDown));
    await scheduler.sleep(crashed.length === 1 ? 9_000 : 300);
    if (fault === 'old site') world.tell((await run(b, 'failover --all --primary-down')).output);
    await scheduler.sleep(500);
    await Promise.all(crashed.map(site => world.start(site)));
    const owner = await world.untilSettled();
    await moving;
    world.count(old.includes(owner) ? 'rolled back' : 'moved');
    await world.untilReady(owner);
    return owner;
  } finally {
    undo();
  }
}

export const runMoves = (seed: number, trace?: (line: string) => void): Promise<Record<string, number>> =>
  new TwoPairs({ seed, trace }, async world => {
    await world.protect(world.a, world.c);
    world.keepWriting();
    let owner = world.a;
    for (const [step, fault] of plans[(seed - 1) % plans.length])
      owner = await moveWithCrash(world, owner, step, fault);
    for (const site of world.all)
      await world.eventually(
        `${site.name} reports nothing`,
        async () => (await findings(world, site)).length === 0,
      );
  }).run();

const departs = (change: (view) => object): Patch =>
  wrap(
    Departures.prototype,
    it => it.decide,
    (real, move, view) => real(move, { ...view, ...change(view) }),
  );

export const moveMutants: readonly Mutant[] = [
  {
    mistake: 'a move does not hold back the standby of the old pair',
    patches: [departs(() => ({ isMarked: true }))],
    caughtBy: /^W47: b and c are both primary/,
    seed: 9,
    seedsMax: 1,
  },
  {
    mistake: 'a move releases the old copies as soon as the new site is primary',
    patches: [departs(({ report }) => (report?.stage === 'opened' ? { report: { stage: 'secured' } } : {}))],
    caughtBy: /W47: the old copies go before/,
    seed: 1,
    seedsMax: 1,
  },
];
