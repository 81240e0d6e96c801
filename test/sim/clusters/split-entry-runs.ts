/**
 * The primary is lost when only some groups of a large commit have left it. A run fails over after each
 * group in turn, lets the old primary rejoin and counts the loss (W32). The seed chooses the scene.
 */
import { readFileSync } from 'node:fs';
import type { LossCertificate } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import type { LogChunk, LogPosition } from '../../../src/base/log-access.ts';
import { decodeChunk } from '../../../src/codec/clog.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { RoleTarget } from '../../../src/replica/leader/role-target.ts';
import { cutAt } from '../../../src/standby/chunk-cut.ts';
import type { Mutant } from '../mutation.ts';
import { applyPatches, type Patch, wrap } from '../patch.ts';
import { executeAt } from './clients.ts';
import { Violation } from './history.ts';
import { protect } from './protected-runs.ts';
import type { Site } from './server.ts';
import { run, show } from './site-commands.ts';
import { SiteRoles, unlessRefused } from './site-roles.ts';

const scenes = [
  'third standbys',
  'cluster',
  'group',
  'takeover',
  'cuts inside an entry',
  'protection',
] as const;
type Scene = (typeof scenes)[number];

const name = 't0';
/** It spans three or four of the simulated sites' log blocks. */
const blobBytes = 600_000;

/** As in releases up to 0.8, whose checkpoints and cuts are still in stored data. */
const checkpointsInsideEntries: Patch = wrap(
  LogStream.prototype,
  it => it.forbidCutsBelow,
  function (real, to) {
    const { accessMode, end } = this.state();
    return real(accessMode === 'RAW_WRITE' ? end.lsn : to);
  },
);

function leaderAt(site: Site) {
  const server = site.servers.find(({ serving }) => serving?.parts.registry.find(name)?.leadership);
  const serving = must(server?.serving, `a leader at ${site.name}`);
  return { serving, tenant: serving.parts.registry.get(name) };
}

class SplitEntryStory {
  readonly #world: SiteRoles;
  readonly #scene: Scene;
  #primary: Site;
  #standby: Site;
  #third: Site | null = null;
  /** The standbys and the archiver can read this log only up to `end`. */
  #link: { readonly log: LogStream; end: LogPosition } | null = null;

  constructor(world: SiteRoles, scene: Scene) {
    [this.#world, this.#scene, this.#primary, this.#standby] = [world, scene, world.a, world.b];
  }

  async play(): Promise<void> {
    const world = this.#world;
    const old = this.#scene === 'cuts inside an entry' ? [checkpointsInsideEntries] : [];
    const undo = applyPatches([...this.#slowLink(), ...old]);
    try {
      await this.#execute(world.a, 'CREATE TABLE large (id INTEGER PRIMARY KEY, body BLOB)');
      if (this.#scene === 'protection') await protect(world, 'maximum-protection');
      if (this.#scene === 'group') await this.#command(world.a, 'group create shop t0 t1');
      if (this.#scene === 'third standbys' || this.#scene === 'takeover') {
        this.#third = await this.#newSite('c');
        const source = world.hasArchive ? `LOCATION=${world.archive.location}` : sourceAt(world.b);
        await world.call(this.#third, 'standby-create', { name, source });
      }
      for (let sent = 1; await this.#failOverAfter(sent); sent += 1) world.count('failovers inside an entry');
      world.count(this.#scene);
    } finally {
      undo();
    }
  }

  #slowLink(): Patch[] {
    const passed = (log: LogStream, chunk: LogChunk): LogChunk =>
      this.#link?.log === log ? cutAt(chunk, decodeChunk(chunk), this.#link.end.scn) : chunk;
    const isHeld = (log: LogStream, from: number): boolean =>
      this.#link?.log === log && from >= this.#link.end.lsn && from < log.state().end.lsn;
    const { scheduler } = this.#world;
    return [
      wrap(
        LogStream.prototype,
        it => it.readRecent,
        function (real, from, bytesMax) {
          const chunk = isHeld(this, from) ? undefined : real(from, bytesMax);
          return chunk && passed(this, chunk);
        },
      ),
      wrap(
        LogStream.prototype,
        it => it.read,
        async function (real, from, ...rest) {
          // An archiver that has read nothing would wait for the next commit.
          if (isHeld(this, from)) await scheduler.sleep(1_000);
          return passed(this, await real(from, ...rest));
        },
      ),
    ];
  }

  /** Returns false once `sent` groups were the whole entry. */
  async #failOverAfter(sent: number): Promise<boolean> {
    const [world, old, third] = [this.#world, this.#primary, this.#third];
    // Unless it follows the archive, the third site follows the standby and the primary in turn.
    const isNetworked = third !== null && !world.hasArchive;
    if (isNetworked) await this.#follow(third, sent % 2 === 1 ? this.#standby : old);
    const { before, ends } = await this.#commitUnsent(sent);
    const reached = must(ends[sent - 1], 'a group');
    const isWhole = sent === ends.length;
    must(this.#link, 'the link').end = reached;
    await this.#untilSent(reached);
    world.kill(old);
    const next = await this.#promote(sent);
    [this.#primary, this.#standby] = [next, old];

    const { cutLsn, protection } = await world.call<LossCertificate>(next, 'certificate', { name });
    const expected = isWhole || this.#scene === 'cuts inside an entry' ? reached : before;
    if (cutLsn !== expected.lsn)
      throw new Violation(`W32: after ${sent} groups, the cut is at LSN ${cutLsn}, not ${expected.lsn}`);
    if (this.#scene === 'protection' && (protection?.verdict ?? 'uncertified') === 'uncertified')
      throw new Violation(`W32: an unacknowledged entry spoils the verdict: ${protection?.why}`);
    for (const each of world.names) await world.mustWrite(next, each);
    if (isNetworked && sent % 2 === 0) await this.#follow(third, next);
    else if (third !== null) await this.#untilFollows(third);
    await this.#rejoin(old, isWhole ? 0 : 1);
    for (const site of [next, old]) {
      const { rows } = await this.#execute(site, `SELECT length(body) FROM large WHERE id = ${sent}`);
      if (rows.length !== Number(isWhole))
        throw new Violation(`W32: after ${sent} of ${ends.length} groups, ${site.name} has [${rows.join()}]`);
    }
    if (this.#scene === 'takeover') world.kill(old);
    return !isWhole;
  }

  /** Returns the log's end before the entry, and the end of each of its groups. */
  async #commitUnsent(id: number): Promise<{ before: LogPosition; ends: LogPosition[] }> {
    const { log } = leaderAt(this.#primary).tenant;
    await this.#world.mustWrite(this.#primary, name);
    const before = log.state().end;
    this.#link = { log, end: before };
    // A synchronous mode never acknowledges it.
    const insert = `INSERT INTO large VALUES (${id}, randomblob(${blobBytes}))`;
    void unlessRefused(this.#execute(this.#primary, insert));
    await this.#world.eventually('the entry is committed', async () => {
      const { end, maxLsn } = log.state();
      return end.lsn === maxLsn && end.lsn > before.lsn + blobBytes;
    });
    const link = this.#link;
    this.#link = null;
    const chunk = must(log.readRecent(before.lsn, 2 * blobBytes), 'the entry in memory');
    this.#link = link;
    // Padding has the SCN of the group before it, and travels with that.
    const ends = new Map(decodeChunk(chunk).map(({ end }) => [end.scn, end]));
    ends.delete(before.scn);
    return { before, ends: [...ends.values()] };
  }

  async #untilSent({ lsn }: LogPosition): Promise<void> {
    const world = this.#world;
    if (world.hasArchive)
      await world.eventually(
        'the groups are archived',
        async () => (await show(world, this.#primary, name)).archive?.archivedLsn >= lsn,
      );
    for (const site of [this.#scene === 'takeover' ? [] : this.#standby, this.#third ?? []].flat()) {
      await world.eventually(
        'the groups arrive',
        async () => leaderAt(site).tenant.log.state().end.lsn >= lsn,
      );
      // A checkpoint must not keep the parts of the entry in the log.
      for (const { serving } of site.servers) await serving?.parts.registry.get(name).engine.checkpoint();
    }
    if (this.#scene !== 'cluster') return;
    world.kill(this.#standby);
    await world.start(this.#standby);
    await world.untilAll(this.#standby, 'follow', ({ standby }) => standby?.syncStatus === 'NORMAL');
  }

  async #promote(round: number): Promise<Site> {
    if (this.#scene !== 'takeover') {
      await this.#command(this.#standby, 'failover --all --primary-down');
      return this.#standby;
    }
    const site = await this.#newSite(`x${round}`);
    await this.#command(
      site,
      `restore --all --from ${this.#world.archive.location} --take-over --primary-down`,
    );
    return site;
  }

  async #rejoin(old: Site, lost: number): Promise<void> {
    const world = this.#world;
    await world.start(old);
    await world.untilAll(old, 'are standbys', ({ role }) => role === 'STANDBY');
    await world.scheduler.sleep(3_000);
    if (lost > 0) {
      const output = await this.#command(old, 'reinstate --all --json');
      const { tenants } = JSON.parse(
        must(
          output.split('\n').findLast(line => line.startsWith('{')),
          'JSON',
        ),
      );
      const { lostTransactions, saved } = tenants.find(({ tenant }) => tenant === name);
      if (lostTransactions !== lost || !readFileSync(saved.report, 'utf8').includes('INSERT INTO `large`'))
        throw new Violation(`W32: reinstate does not report the half-sent transaction: ${output}`);
    } else await run(old, 'reinstate --all');
    await this.#untilFollows(old);
    // A site that took over has no count, because it never followed the old primary.
    if (this.#scene === 'takeover') return;
    await this.#must(`the certificate counts ${lost} lost`, async () => {
      const certificate = await world.call<LossCertificate>(this.#primary, 'certificate', { name });
      return certificate.lostTransactions === lost;
    });
  }

  async #follow(site: Site, source: Site): Promise<void> {
    await this.#world.call(site, 'standby-source', { name, source: sourceAt(source) });
    await this.#untilFollows(site);
  }

  #untilFollows(site: Site): Promise<void> {
    const world = this.#world;
    return this.#must(
      `${site.name} follows`,
      async () =>
        (await show(world, site, name)).standby?.syncStatus === 'NORMAL' &&
        (await world.missing(site, name)).length === 0,
    );
  }

  #must(what: string, isMet: () => Promise<boolean>): Promise<void> {
    return this.#world.eventually(what, isMet).catch((error: unknown) => {
      throw error instanceof Violation ? new Violation(`W32: ${error.message}`) : error;
    });
  }

  async #newSite(siteName: string): Promise<Site> {
    const site = this.#world.addSite(siteName);
    await this.#world.start(site);
    await this.#world.eventually(
      `${siteName} is ready`,
      async () => (await run(site, 'status')).exitCode === 0,
    );
    return site;
  }

  #execute(site: Site, sql: string) {
    return executeAt(leaderAt(site).serving, name, sql);
  }

  async #command(site: Site, line: string): Promise<string> {
    const { exitCode, output } = await run(site, line);
    if (exitCode !== 0) throw new Violation(`W32: obstandby ${line} exits with ${exitCode}: ${output}`);
    return output;
  }
}

const sourceAt = (site: Site): string => `SERVICE=${site.peerAddresses} USER=root@${name} PASSWORD=secret`;

export function runSplitEntries(
  seed: number,
  trace?: (line: string) => void,
): Promise<Record<string, number>> {
  const scene = must(scenes[(seed - 1) % scenes.length], 'a scene');
  const options = {
    tenants: scene === 'group' ? 2 : 1,
    sizes: [1, scene === 'cluster' ? 3 : 1] as const,
    hasArchive: scene !== 'third standbys',
    isLone: scene === 'takeover',
    seed,
    trace,
  };
  return new SiteRoles(options, world => new SplitEntryStory(world, scene).play()).run();
}

export const splitEntryMutants: readonly Mutant[] = [
  {
    mistake: 'a failover keeps the first parts of an unfinished entry',
    patches: [
      wrap(
        RoleTarget.prototype,
        it => it.flashback,
        async function (real) {
          return real((await this.observe()).end.scn);
        },
      ),
    ],
    caughtBy: /^W32: after 1 groups, the cut is at/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: 'a standby keeps the parts of an entry that its new primary has removed',
    patches: [
      wrap(
        RoleTarget.prototype,
        it => it.dropUnfinishedEntry,
        () => Promise.resolve(),
      ),
    ],
    caughtBy: /^W32: timed out waiting until c follows/,
    seed: 1,
    seedsMax: 1,
  },
];
