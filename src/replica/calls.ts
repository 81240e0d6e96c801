/** The table's section of calls that replicas make or serve. */
import { z } from 'zod';
import { sharedSettingsSchema } from '../archive/catalogue/records.ts';
import { groupMembersMax, rootCallMs } from '../base/limits.ts';
import { lsn, scn } from '../base/scalars.ts';
import { waiversPerRenewalMax } from '../role/limits.ts';
import { heldPromiseSchema } from '../role/observer/kept-promise.ts';
import { serverGrantSchema } from '../role/observer/lease-share.ts';
import { peerLeaseSchema, revokeRequestSchema, waiverSchema } from '../role/observer/protocol.ts';
import { anything, atLeader, atRoot, atServer, CallTable } from '../rpc/call-table.ts';
import { ofTenant, tenantShape } from '../rpc/node-body.ts';
import {
  conditionCallMs,
  followerScnsWaitMs,
  memberRequestMs,
  promisesPerCallMax,
  siteLeaseCallMs,
  waiverCallMs,
} from './limits.ts';
import { replicaRequest } from './verify/messages.ts';

const lsnShape = z.int().min(0).transform(lsn);
const scnShape = z.int().min(0).transform(scn);
const ofReplica = ofTenant.extend({ incarnation: z.string() });

const member = z.object({ name: z.string(), incarnation: z.string() });
const guidance = z.object({
  keptFrom: lsnShape,
  delayMs: z.number().min(0),
  /** Present for a member of a group. */
  applyBound: z
    .object({ scn: scnShape, members: z.array(member).max(groupMembersMax).readonly() })
    .optional(),
  /** The tenant accepts writes at the leader. */
  serves: z.boolean().default(false),
  /** See `Leadership.owes`. */
  owes: z.boolean().optional(),
  /** The committed end of the log. Null outside the lease. */
  readIndex: lsnShape.nullable().optional(),
  /** The committed end with its closed SCN. */
  closed: z.object({ lsn: lsnShape, scn: scnShape }).optional(),
});

const condition = z.object({
  wall: z.number(),
  step: z.object({ ms: z.number(), acceptedInMs: z.number() }).nullable(),
  shortage: z.string().nullable(),
  configuration: z.object({ compared: sharedSettingsSchema, unapplied: z.string().nullable() }).optional(),
  /** Absent if the disk does not respond. */
  freeBytes: z.number().optional(),
});

/** It has an age, because each server has its own monotonic clock. `witness` is the channel's wire name. */
const sign = z.object({ witness: z.enum(['login', 'pairing', 'observer']), ageMs: z.number() });

const lease = { findMs: siteLeaseCallMs, timeoutMs: siteLeaseCallMs, repeatable: true };
const consent = { ...lease, timeoutMs: waiverCallMs };

export const replicaCalls = new CallTable({
  'replica.guide': atServer(
    memberRequestMs,
    ofReplica.extend({ want: z.literal('last-served').optional() }),
    z.union([guidance, z.object({ servedAgoMs: z.number().min(0).nullable() })]),
  ),
  // Each tenant's id, committed end and closed SCN. Without `tenants`, the response has all.
  'replica.closed-ends': atServer(
    followerScnsWaitMs,
    z.object({ tenants: z.array(tenantShape).optional() }),
    z.array(z.tuple([tenantShape, lsnShape, scnShape])),
  ),
  'replica.recycle': atServer(memberRequestMs, ofReplica.extend({ below: lsnShape }), anything),
  'replica.verify': atServer(memberRequestMs, replicaRequest, anything),
  'group.progress': atLeader(
    { findMs: 0, timeoutMs: memberRequestMs, repeatable: true },
    ofReplica.extend({ reviews: z.boolean().optional() }),
    z.object({ scn: scnShape, isChecking: z.boolean().default(false) }),
  ),
  'group.floor': atServer(
    memberRequestMs,
    z.object({ scn: scnShape, group: z.string().max(64).optional() }),
    anything,
  ),
  'node.condition': atServer(conditionCallMs, anything, condition),
  'columnstore.check': atServer(rootCallMs, anything, anything),
  'columnstore.verify': atServer(
    rootCallMs,
    ofTenant,
    z.object({ tables: z.int(), different: z.array(z.string()) }),
  ),

  'failover.lease': atRoot(lease, anything, z.object({ grant: serverGrantSchema.nullable() })),
  'failover.waive': atRoot(
    consent,
    z.object({ waivers: z.array(waiverSchema).max(waiversPerRenewalMax) }),
    anything,
  ),
  'failover.confirm': atRoot(
    lease,
    z.object({ enrolment: z.string(), generation: z.int() }),
    z.object({ isConfirmed: z.boolean() }),
  ),
  'failover.kept': atRoot(lease, z.array(heldPromiseSchema).max(promisesPerCallMax), z.array(z.boolean())),
  'failover.revoke': atRoot(consent, revokeRequestSchema, z.object({ lease: peerLeaseSchema.nullable() })),
  // The root service's server is the one that talks to paired sites and to the observer.
  'failover.sightings': atRoot(lease, z.object({ site: z.string() }), z.object({ signs: z.array(sign) })),
});
