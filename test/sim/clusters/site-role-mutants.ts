/**
 * Mistakes in the role changes of a whole site. Each seed is the script of `site-role-runs.ts` that finds it.
 */
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { QuietMarkers } from '../../../src/archive/watermark/quiet-markers.ts';
import { ObError } from '../../../src/base/errors.ts';
import { lsn } from '../../../src/base/scalars.ts';
import { Names } from '../../../src/ops/catalogue/names.ts';
import { SiteCatalogue } from '../../../src/ops/catalogue/site-catalogue.ts';
import { Vouching } from '../../../src/ops/cold/vouching.ts';
import { ColdWatermark } from '../../../src/ops/cold/watermark.ts';
import { ColdWatermarks } from '../../../src/ops/cold/watermarks.ts';
import { ColdArchives } from '../../../src/ops/role-change/cold-archives.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import { SiteArchives } from '../../../src/replica/leader/known-archives.ts';
import { NeededLog } from '../../../src/replica/leader/needed-log.ts';
import { OptionalArchive } from '../../../src/replica/leader/optional-archive.ts';
import { PeerLink } from '../../../src/replica/leader/peer-link.ts';
import { LogRemains } from '../../../src/logstream/log-remains.ts';
import { RepairCase } from '../../../src/replica/repair/repair-core.ts';
import { RoleDriver } from '../../../src/role/driver.ts';
import { ColdTable } from '../../../src/sys/cold-table.ts';
import type { Mutant } from '../mutation.ts';
import { substitute, wrap } from '../patch.ts';

const seedsMax = 1;

export const siteRoleMutants: readonly Mutant[] = [
  {
    mistake: 'a site command wakes its cold standbys',
    patches: [
      wrap(
        ColdRoles.prototype,
        it => it.standbys,
        async () => [],
      ),
    ],
    caughtBy: /^Z8/,
    seed: 1,
    seedsMax,
  },
  {
    mistake: 'a giver answers without storing the handover',
    patches: [
      wrap(
        ColdRoles.prototype,
        it => it.give,
        async (_real, _site, { tenants }) => tenants.map(({ token }) => token),
      ),
    ],
    caughtBy: /^Z2/,
    seed: 5,
    seedsMax,
  },
  {
    mistake: 'a standby with an order vouches for its primary',
    patches: [
      wrap(
        RoleDriver.prototype,
        it => it.control,
        async function (real, op, body) {
          const reply = await real(op, body);
          if (reply.kind !== 'vouched') return reply;
          const { switchoverStatus } = this.view().row;
          return { ...reply, description: { ...reply.description, switchoverStatus } };
        },
      ),
    ],
    caughtBy: /^Z3/,
    // In this script's first seed, the notice in the archive often stops the old primary first.
    seed: 55,
    seedsMax,
  },
  {
    mistake: 'the site poll hides a failover order',
    patches: [
      wrap(
        ColdTable.prototype,
        it => it.flag,
        (real, records, flags) => real(flags.isDoubted ? [] : records, flags),
      ),
      wrap(
        ColdRoles.prototype,
        it => it.settle,
        async () => {},
      ),
      wrap(
        ColdArchives.prototype,
        it => it.announce,
        async () => {},
      ),
    ],
    caughtBy: /^Z3/,
    seed: 3,
    seedsMax,
  },
  {
    mistake: 'an ordered standby opens where its cold record ends',
    patches: [
      wrap(
        SiteArchives.prototype,
        it => it.copyLog,
        async () => {},
      ),
    ],
    caughtBy: /^Z4: t\d lacks/,
    seed: 4,
    seedsMax,
  },
  {
    mistake: 'a taker opens without looking for a later claim',
    patches: [
      wrap(
        RoleDriver,
        it => it.start,
        async (real, { ports, ...options }) => {
          if ((await ports.store.load()).unopened === undefined) return real({ ...options, ports });
          const archive = substitute(ports.archive, { configured: async () => null });
          const archives = substitute(ports.archives, { list: async () => [] });
          return real({ ...options, ports: { ...ports, archive, archives } });
        },
      ),
    ],
    caughtBy: /^Z4: t1 has opened/,
    seed: 5,
    seedsMax,
  },
  {
    mistake: 'the loss is judged when a tenant has its turn',
    patches: [
      wrap(
        TenantHandlers.prototype,
        it => it.activateStandby,
        (real, name, options) => real(name, { ...options, decidedAt: undefined }),
      ),
    ],
    caughtBy: /^Z6/,
    seed: 7,
    seedsMax,
  },
  {
    mistake: 'an order needs no check after a restart',
    patches: [
      wrap(
        RoleDriver,
        it => it.start,
        async (real, options) => {
          const uptimePeriod = (await options.ports.store.load()).order?.run;
          return real({ ...options, settings: Object.assign(options.settings, { uptimePeriod }) });
        },
      ),
    ],
    caughtBy: /^Z2/,
    seed: 8,
    seedsMax,
  },
  {
    mistake: 'a failover ignores the watermark of a taker that has claimed nothing',
    patches: [
      wrap(
        SiteArchives.prototype,
        it => it.inspect,
        async (real, ...call) => ({ ...(await real(...call)), isColdPair: false }),
      ),
    ],
    caughtBy: /^W13/,
    seed: 9,
    seedsMax,
  },
  {
    mistake: 'a restarted site vouches for an archive that it has not read',
    patches: [
      wrap(
        ColdTable.prototype,
        it => it.removeForLeader,
        async (real, id) => {
          const info = await real(id);
          return info?.clearance ? { ...info, clearance: { ...info.clearance, isUnclaimed: true } } : info;
        },
      ),
    ],
    caughtBy: /^W1: t0/,
    seed: 11,
    seedsMax,
  },
  {
    mistake: 'a failover from the archive opens without its notice',
    patches: [
      wrap(
        EpochFence.prototype,
        it => it.claimEpoch,
        (real, claim) => real({ ...claim, mustNotify: false }),
      ),
    ],
    caughtBy: /^W1: t0/,
    seed: 12,
    seedsMax,
  },
  {
    mistake: 'a late claim counts as a fence without its notice',
    patches: [
      wrap(
        SiteArchives.prototype,
        it => it.claim,
        (real, ...claim) => real(...claim).catch(() => {}),
      ),
    ],
    caughtBy: /^W1: t0/,
    seed: 13,
    seedsMax,
  },
  {
    mistake: 'a woken tenant archives log while its marker shows it as cold',
    patches: [
      wrap(
        QuietMarkers.prototype,
        it => it.markAwake,
        async () => {},
      ),
    ],
    caughtBy: /^Z9/,
    seed: 14,
    seedsMax,
  },
  {
    mistake: 'a failover leaves no notice for its cold tenants',
    patches: [
      wrap(
        ColdArchives.prototype,
        it => it.announce,
        async () => {},
      ),
    ],
    caughtBy: /^Z10/,
    seed: 15,
    seedsMax,
  },
  {
    mistake: 'a wake waits for an archive that it does not need',
    patches: [
      wrap(
        OptionalArchive.prototype,
        it => it.ask,
        (_real, _dest, request) => request(),
      ),
    ],
    caughtBy: /^Z7/,
    seed: 16,
    seedsMax,
  },
  {
    mistake: 'a cold replica is vouched for without a look at its files',
    patches: [
      wrap(
        Vouching.prototype,
        it => it.check,
        async () => true,
      ),
    ],
    caughtBy: /^Z11/,
    seed: 17,
    seedsMax,
  },
  {
    mistake: 'a primary that has lost its log takes that of its standby',
    patches: [
      wrap(
        RepairCase.prototype,
        it => it.obstacle,
        () => null,
      ),
      wrap(
        RepairCase.prototype,
        it => it.judge,
        (real, copy, log) =>
          log === null ? { kind: 'database-and-log', accessMode: 'APPEND' } : real(copy, log),
      ),
    ],
    caughtBy: /^D9/,
    seed: 18,
    seedsMax,
  },
  {
    mistake: 'a new root service reads notices only for the tenants that are still cold',
    patches: [
      wrap(
        ColdWatermarks.prototype,
        it => it.watchWarm,
        async () => {},
      ),
    ],
    caughtBy: /^Z10/,
    seed: 19,
    seedsMax,
  },
  {
    mistake: 'a login that reaches its own site counts as a response of the other',
    patches: [
      wrap(
        PeerLink.prototype,
        it => it.connect,
        (real, route, ...rest) =>
          real(route, ...rest).catch((error: ObError) => {
            if (error.details['isOwnSite'] !== true) throw error;
            throw new ObError('OBS_PEER_ACCESS_DENIED', { ...error.details, tenant: route.tenant });
          }),
      ),
    ],
    caughtBy: /^W18/,
    seed: 20,
    seedsMax,
  },
  {
    mistake: 'log is recycled without regard to a standby that is away',
    patches: [
      wrap(
        NeededLog.prototype,
        it => it.find,
        async () => ({ from: lsn(2 ** 40), sites: [] }),
      ),
    ],
    caughtBy: /^L12/,
    seed: 21,
    seedsMax,
  },
  {
    mistake: 'a cold record omits that its standby was away',
    patches: [
      wrap(
        ColdTable.prototype,
        it => it.propose,
        (real, intent) => real({ ...intent, owes: undefined }),
      ),
    ],
    caughtBy: /^Z13: status/,
    seed: 22,
    seedsMax,
  },
  {
    mistake: 'a failover accepts the marker of a later cold period',
    patches: [
      wrap(
        ColdArchives.prototype,
        it => it.isCaughtUp,
        (_real, _record, marker) => marker !== undefined,
      ),
    ],
    caughtBy: /^Z13: a failover/,
    seed: 22,
    seedsMax,
  },
  {
    mistake: 'the return of an archive wakes no tenant',
    patches: [
      wrap(
        ColdWatermark.prototype,
        it => it.wakeUnarchived,
        async () => {},
      ),
    ],
    caughtBy: /^Z13: an archive/,
    seed: 23,
    seedsMax,
  },
  {
    mistake: "a standby with a damaged log takes the archive's older copy",
    patches: [
      wrap(
        LogRemains,
        it => it.open,
        async () => null,
      ),
    ],
    caughtBy: /^D10/,
    seed: 24,
    seedsMax,
  },
  {
    mistake: 'a standby that gives up log still counts as having all that it confirmed',
    patches: [
      wrap(
        RepairCase.prototype,
        it => it.judgeSalvage,
        (real, copy, salvage) => {
          const verdict = real(copy, salvage);
          return verdict.kind === 'log' && salvage.rest === 'damage'
            ? { ...verdict, losesLog: false }
            : verdict;
        },
      ),
    ],
    caughtBy: /^P1: t1/,
    seed: 24,
    seedsMax,
  },
  {
    mistake: 'a sign-up does not ask the catalogue for its name',
    patches: [
      wrap(
        Names.prototype,
        it => it.claim,
        async () => [],
      ),
    ],
    caughtBy: /^W21: a new tenant/,
    seed: 25,
    seedsMax,
  },
  {
    mistake: 'a returning site keeps a superseded tenant open',
    patches: [
      wrap(
        Names.prototype,
        it => it.successorOf,
        () => undefined,
      ),
    ],
    caughtBy: /^W21: two tenants/,
    seed: 25,
    seedsMax,
  },
  {
    mistake: 'a switchover of all tenants lists them only at its start',
    patches: [
      wrap(
        SiteCatalogue.prototype,
        it => it.account,
        (_real, _request, change) => change(() => true),
      ),
    ],
    caughtBy: /^W22/,
    seed: 26,
    seedsMax,
  },
];
