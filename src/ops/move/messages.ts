/** What the old site of a move sends to the new one, and the responses. */
import { z } from 'zod';
import { tenantRecord } from '../../archive/catalogue/records.ts';
import { addresses, tenantName } from '../site/reconcile/site-listing.ts';
import { arrivalStages, moveOrders } from './move-core.ts';

const text = z.string().max(2048);

/** Comes with the use of the invitation. */
export const moveOffer = z.object({
  name: tenantName,
  incarnation: tenantRecord.shape.incarnation,
  epoch: z.int().min(1),
  site: text,
  siteId: text,
  from: addresses,
  /** Every location that the old pair has archived it to, and the present one. */
  archives: z.array(text),
  archive: text.nullable(),
  /** Its commits wait for a standby. */
  isProtected: z.boolean(),
});
export type MoveOffer = z.output<typeof moveOffer>;

export const moveGrant = z.object({ secret: text, siteId: text });

export const moveRequest = z.object({
  order: z.enum(moveOrders),
  /** Comes with the order to switch over. */
  settings: tenantRecord.pick({ jobs: true, parameters: true }).optional(),
});
export type MoveRequest = z.output<typeof moveRequest>;

export const moveReport = z.object({
  stage: z.enum(arrivalStages),
  detail: z.string(),
  isSecuring: z.boolean().optional(),
});
