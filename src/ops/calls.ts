/** The table's section of calls that operations, and the services behind them, make between servers. */
import { z } from 'zod';
import type { ReplicaInfo } from '../api/cluster/cluster-types.ts';
import { jobOutcomes } from '../api/cluster/job-types.ts';
import { fleetSyncWaitMs, syncRequestSchema } from '../api/proxy/fleet-protocol.ts';
import { watchRequestSchema, watchResponseSchema } from '../api/proxy/route-protocol.ts';
import type { ServerLoad, SiteLoad, TenantLoad, TenantSessions } from '../api/status/overview-types.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { tenantRecord } from '../archive/catalogue/records.ts';
import { netAddress } from '../base/address.ts';
import { rootCallMs, rootOrderMs, routedFindMs, routedVerbMs } from '../base/limits.ts';
import { type RoleEpoch, type TenantId, wallMicros } from '../base/scalars.ts';
import type { ReplicaRequest, StandbyRequest } from '../replica/cold/cooler.ts';
import { coldCallMs, coldPollMs } from '../replica/cold/limits.ts';
import type { Visit } from '../replica/cold/warm-set.ts';
import { anything, atLeader, atRoot, atServer, CallTable, trusted } from '../rpc/call-table.ts';
import { nodeShape, tenantShape } from '../rpc/node-body.ts';
import type { ColdEntry, ColdIntent, ColdPage } from '../sys/cold-record.ts';
import { controlCallMs, peerCommandMs } from './auto-failover/limits.ts';
import { dropHoldMs, refreshCallMs } from './catalogue/limits.ts';
import type { Page, TenantLags } from './cluster-status.ts';
import type { ColdPeriod } from './cold/vouching.ts';
import { progressCallMs, relayWaitMs } from './config-server/limits.ts';
import type { Assignment } from './jobs/assignment.ts';
import { workerCallMs } from './jobs/limits.ts';
import { loadCallMs, nodeTenantsMax } from './limits.ts';
import type { HandoverRequest } from './role-change/cold-roles.ts';
import { demandPoll } from './role-change/promotion-demand.ts';
import { handoverPoll } from './role-change/stop-handover.ts';
import { invitationCallMs, listingCallMs, siteCallMs } from './site/limits.ts';
import { keyStateSchema } from './site/pairing/site-keys.ts';

/** The limits of a call that may be repeated at the next leader. */
const repeated = (findMs: number, timeoutMs = findMs) => ({ findMs, timeoutMs, repeatable: true });
const text = z.string();
const texts = z.array(text);

const operation = z.object({ verb: text, parameters: z.array(anything), resultId: text.max(64).optional() });
const result = z.object({
  value: anything.optional(),
  kept: z.object({ node: nodeShape, id: text, length: z.int() }).optional(),
});
/** Requests at most `max` tenants with an id greater than `after`. */
const pageRequest = z.object({
  after: z.int(),
  max: z.int().min(1).max(nodeTenantsMax).optional(),
  withFollowers: z.boolean().default(true),
  /** In ascending order. No other tenants are wanted. */
  only: z.array(tenantShape).optional(),
  /** Asks the leaders for `changeScn`. Without it, the end of the log takes its place. */
  withChanges: z.boolean().optional(),
});

const worker = repeated(workerCallMs);
const ofRun = z.object({ runId: z.int() });
const jobReport = z.object({
  outcome: z.enum(jobOutcomes),
  detail: text,
  error: z.object({ code: text, message: text, hint: text }).nullable(),
  isTransient: z.boolean(),
  wasVain: z.boolean().optional(),
});
const time = z.int().transform(wallMicros);
const backup = z.object({
  tenant: text,
  backupId: text.optional(),
  error: jobReport.shape.error.optional(),
  isManual: z.boolean(),
  startTime: time,
  endTime: time,
});

const joining = repeated(routedFindMs, routedFindMs + fleetSyncWaitMs);
const fleetJoin = z.object({ hash: text, tokenName: text });

const site = repeated(rootCallMs, siteCallMs);
const invited = repeated(rootCallMs, invitationCallMs);
const ofUser = z.object({ user: text });
/** A paired site's request, with the name that it has logged in with. */
const relayed = ofUser.extend({ request: anything.optional() });
const move = ofUser.extend({
  current: z.array(text.transform(netAddress)),
  former: z.array(text.transform(netAddress)),
});

const ofIncarnation = z.object({ incarnation: text });
const inArchive = z.object({ incarnation: text.default(''), location: text });
const leaderOrder = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('close') }),
  z.object({ kind: z.literal('fence'), epoch: z.int(), site: text }),
  z.object({ kind: z.literal('archive'), options: text.nullable() }),
  z.object({ kind: z.literal('protect'), protection: tenantRecord.shape.protection.unwrap() }),
]);

const cold = repeated(coldPollMs, coldCallMs);

export const opsCalls = new CallTable({
  // Carries every forwarded row of `api/operations.ts`, by its method name.
  'node.operate': atLeader(
    { findMs: routedFindMs, timeoutMs: routedVerbMs, repeatable: false },
    operation,
    result,
  ),
  'node.result': atServer(rootOrderMs, z.object({ id: text, from: z.int().min(0) }), text.min(1)),
  'node.tenants': atServer(rootCallMs, pageRequest, trusted<Page<TenantInfo>>()),
  'node.lags': atServer(rootCallMs, pageRequest, trusted<Page<Omit<TenantLags, 'name'>>>()),
  'node.replicas': atServer(rootCallMs, pageRequest, trusted<Page<ReplicaInfo>>()),
  'node.load': atServer(loadCallMs, anything, trusted<ServerLoad & Pick<SiteLoad, 'busiest'>>()),
  'node.activity': atServer(
    loadCallMs,
    z.object({ tenant: text }),
    trusted<TenantSessions & { load: Partial<TenantLoad> & Pick<TenantLoad, 'name'> }>(),
  ),
  'node.accept-clock': atServer(rootCallMs, anything, anything),
  'node.refreshTokens': atServer(rootCallMs, anything, anything),
  'tenant.users': atLeader(
    repeated(routedFindMs, rootOrderMs),
    tenantShape,
    trusted<{ scn: number; users: (string | number | { hex: string })[][] }>(),
  ),

  'jobs.begin': atRoot(
    worker,
    ofRun.extend({ node: text, address: text }),
    trusted<{ assignment: Assignment | null }>(),
  ),
  'jobs.finish': atRoot(worker, ofRun.extend({ attempt: z.int(), report: jobReport }), anything),
  'jobs.backup': atRoot({ ...worker, repeatable: false }, backup.extend({ address: text }), anything),
  'jobs.holds': atServer(rootCallMs, ofRun, z.object({ holds: z.boolean() })),

  'routes.watch': atServer(2 * relayWaitMs, watchRequestSchema, watchResponseSchema),
  // Each tenant's id, and the SCN that its replica shows to readers. Without `tenants`, the response has all.
  'routes.progress': atServer(
    progressCallMs,
    z.object({ tenants: z.array(z.int()).optional() }),
    z.array(z.tuple([z.int(), z.int()])),
  ),
  'proxy.forget': atServer(rootCallMs, z.object({ name: text }), z.boolean()),
  'fleet.sync': atRoot(repeated(rootCallMs, rootCallMs + fleetSyncWaitMs), syncRequestSchema, anything),
  'fleet.invitation': atRoot(joining, fleetJoin, z.object({ fleet: text, name: text })),
  'fleet.join': atRoot({ ...joining, repeatable: false }, fleetJoin, anything),

  'site.secret': atRoot(site, ofUser, z.object({ secret: text.nullable() })),
  'site.invitation': atRoot(
    site,
    ofUser,
    z.object({ id: text, storedKey: z.hex(), serverKey: z.hex() }).nullable(),
  ),
  'site.admit': atRoot(invited, relayed.extend({ op: text, from: text }), anything),
  'site.pairedSites': atRoot(invited, z.object({ name: text, hash: text, known: texts }), anything),
  'site.listing': atRoot(
    repeated(rootCallMs, listingCallMs),
    relayed.extend({ site: text.optional() }),
    anything,
  ),
  'site.news': atRoot(site, relayed, anything),
  'site.tell': atRoot(site, anything, anything),
  'site.stopping': atRoot(site, ofUser.extend({ request: anything.pipe(handoverPoll) }), anything),
  'site.keys': atRoot(site, anything, keyStateSchema),
  'site.storeKeys': atServer(siteCallMs, keyStateSchema, z.object({ isSaved: z.boolean() })),
  'site.demand': atServer(rootCallMs, demandPoll, z.object({ names: texts })),
  'site.moves': atServer(rootCallMs, z.object({ moves: z.array(move) }), anything),
  'site.names': atServer(rootCallMs, z.object({ names: z.record(text, text) }), anything),
  'site.disconnect': atServer(rootCallMs, ofUser, anything),
  'failover.peer': atRoot(repeated(rootCallMs, peerCommandMs), relayed, anything),
  'failover.enforce': atServer(controlCallMs, z.object({ reset: z.boolean() }), anything),

  'move.access': atRoot(
    site,
    ofUser,
    z.object({ secret: text, tenant: text.nullable(), changesRoles: z.boolean() }).nullable(),
  ),
  'move.request': atRoot(site, relayed, anything),

  'catalogue.exchange': atRoot(site, relayed, anything),
  'catalogue.refresh': atRoot(repeated(refreshCallMs), anything, anything),
  'catalogue.continue': atRoot(
    repeated(refreshCallMs),
    ofIncarnation.extend({ encrypted: text.nullable() }),
    anything,
  ),
  'catalogue.plain': atRoot(repeated(refreshCallMs), ofIncarnation, anything),
  'catalogue.keys': atRoot(repeated(rootCallMs), text, text),
  'catalogue.backup': atRoot(repeated(rootOrderMs), inArchive, anything),
  'catalogue.users': atLeader(
    repeated(routedFindMs, routedVerbMs),
    inArchive.extend({ name: text }),
    anything,
  ),
  'catalogue.order': atLeader(
    repeated(routedFindMs, dropHoldMs + rootCallMs),
    z.object({ name: text, order: leaderOrder }),
    z.boolean(),
  ),
  'catalogue.files': atServer(
    rootCallMs,
    ofIncarnation.extend({
      names: texts,
      spared: z.array(tenantRecord.shape.periods.element),
      planOnly: z.boolean(),
    }),
    z.object({ savedFiles: z.int(), hasReplica: z.boolean(), unlisted: texts }),
  ),
  'archive.recheck': atServer(rootCallMs, anything, anything),

  // The records after a cursor, optionally only those of one paired site.
  'cold.changes': atRoot(cold, z.tuple([z.int().min(0), text.nullable()]), trusted<ColdPage>()),
  'cold.propose': atRoot(cold, trusted<ColdIntent>(), trusted<ColdEntry | null>()),
  'cold.confirm': atRoot(cold, trusted<ColdEntry>(), anything),
  'cold.release': atRoot(cold, trusted<ColdEntry>(), anything),
  'cold.give': atRoot(cold, trusted<[site: string, HandoverRequest]>(), anything),
  'cold.site': atRoot(cold, trusted<[site: string, request: object]>(), anything),
  'cold.standby': atLeader(cold, trusted<[site: string, StandbyRequest]>(), anything),
  'cold.primary': atLeader(cold, trusted<[site: string, name: string]>(), anything),
  'cold.fence': atLeader(cold, trusted<[TenantId, { epoch: RoleEpoch; site: string }]>(), anything),
  'cold.replica': atServer(coldCallMs, trusted<ReplicaRequest>(), anything),
  'cold.visits': atServer(coldCallMs, anything, trusted<readonly Visit[]>()),
  'cold.vouch': atServer(coldCallMs, trusted<readonly ColdPeriod[]>(), trusted<readonly TenantId[]>()),
  'cold.poll': atServer(rootCallMs, anything, anything),
});
