/**
 * The requests and responses of `verify`, between the servers of a cluster and between sites. Every field is
 * bounded. Unknown fields are ignored, so that a later release can add some.
 */
import { z } from 'zod';
import { followersMax, verifyRateMin } from '../../base/limits.ts';
import { lsn } from '../../base/scalars.ts';
import { nodeShape, tenantShape } from '../../rpc/node-body.ts';
import {
  catchUpMsMax,
  rangeBytesMax,
  rangePagesMax,
  redoBytesMax,
  relaysMax,
  requestSlackMs,
  siteReplicasMax,
  textLengthMax,
} from './limits.ts';
import { pageHashBytes } from './page-range.ts';

/** The name of the control request to a site's leader. */
export const verifySiteOp = 'verify';

const text = z.string().max(textLengthMax);
const count = z.int().min(0);
const lsnShape = count.transform(lsn);
const stepFields = { run: z.string().max(64), bytesPerSecond: z.int().min(verifyRateMin) };

/** `read` takes a range of pages into memory; `hash` brings it to an LSN, hashes it and frees it. */
const replicaStep = z.discriminatedUnion('kind', [
  z.object({
    ...stepFields,
    kind: z.literal('read'),
    firstPage: count.min(1).max(0xffff_ffff),
    pages: count.min(1).max(rangePagesMax),
  }),
  z.object({ ...stepFields, kind: z.literal('hash'), lsn: lsnShape, catchUpMs: count.max(catchUpMsMax) }),
]);
export type ReplicaStep = z.output<typeof replicaStep>;

export const replicaRequest = z.object({ tenantId: tenantShape, step: replicaStep });
export type ReplicaRequest = z.output<typeof replicaRequest>;

export const siteRequest = z.object({
  /** The neighbours to relay through, each by the id that the site before it listed. Never an address. */
  via: z.array(text).max(relaysMax),
  /** Null requests the site's survey. */
  target: z.object({ node: nodeShape, step: replicaStep }).nullable(),
});
export type SiteRequest = z.output<typeof siteRequest>;

export const readResponse = z.object({ endLsn: lsnShape });
export const hashResponse = z.object({
  databasePages: count,
  /** The hash of each page of the range that is inside the database. */
  hashes: z.base64().max(2 * rangePagesMax * pageHashBytes),
});

const neighbour = z.object({
  id: text,
  /** Null for the restore source, whose site is not recorded. */
  site: text.nullable(),
  name: text,
  tenant: text,
  /** Null if the neighbour cannot be contacted. */
  address: text.nullable(),
});
export type Neighbour = z.output<typeof neighbour>;

/** A site's replicas of the tenant, and the sites that it pulls from or that pull from it. */
export const survey = z.object({
  site: text,
  name: text,
  tenant: text,
  address: text.nullable(),
  role: z.enum(['PRIMARY', 'STANDBY']),
  epoch: count,
  leader: nodeShape,
  replicas: z.array(z.object({ node: nodeShape, server: text })).max(siteReplicasMax),
  neighbours: z.array(neighbour).max(2 * followersMax + 1),
});
export type Survey = z.output<typeof survey>;

/** How long a replica may take for a step. */
export function stepTimeoutMs(step: ReplicaStep): number {
  const [bytes, waitMs] = step.kind === 'read' ? [rangeBytesMax, 0] : [redoBytesMax, step.catchUpMs];
  return Math.ceil((bytes * 1_000) / step.bytesPerSecond) + waitMs + requestSlackMs;
}
