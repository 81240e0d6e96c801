/**
 * Heartbeats of the lease between two servers (`palf/server-lease-holder.ts`), as JSON: there are a few a
 * second. They travel as messages of a log stream that does not exist.
 *
 * Decoding takes untrusted bytes: it returns a problem and never throws.
 */
import { z } from 'zod';
import { leaseMsMax } from '../base/limits.ts';
import { logStreamId, lsn, monoMs, proposalId, tenantId, wallMicros } from '../base/scalars.ts';
import { serverLeaseAnswersMax, serverLeaseOrdersMax } from './limits.ts';
import type { PalfMessageProblem } from './palf-message.ts';

const whole = z.int().min(0);
const time = z.number().min(0).transform(monoMs);
const name = z.string().min(1).max(128);
const proposal = whole.transform(proposalId);

/** A leader's view of a follower. */
const offer = z.object({
  proposal,
  version: z.object({ proposalId: proposal, sequence: whole }),
  end: whole.transform(lsn),
  checkpoint: whole.transform(lsn),
  mendings: whole,
  priority: whole,
});
export type QuiesceOffer = Readonly<z.output<typeof offer>>;

const key = z.object({ tenantId: whole.transform(tenantId), stream: whole.transform(logStreamId) });
export type QuietStream = Readonly<z.output<typeof key>>;

/** Orders are numbered from 0 in each session. The number of an offer is its ticket. */
const order = z.union([z.object({ key, offer }), z.object({ wake: whole })]);
export type LeaseOrder = z.output<typeof order>;

/** A ticket is answered with `true` at most once, and then or instead with `false`. */
const answer = z.tuple([whole, z.boolean()]);
export type LeaseAnswer = z.output<typeof answer>;

/** The grantor's epoch, and its clocks when it answered. */
const stamp = z.object({ epoch: name, at: time, wall: whole.transform(wallMicros) });
export type LeaseStamp = z.output<typeof stamp>;

const session = {
  boot: name,
  session: whole,
  sentAt: time,
  /** What is asked for, or granted, beyond `leaseMs`. */
  stretchMs: whole.max(leaseMsMax).default(0),
};

const heartbeat = z.object({
  kind: z.literal('heartbeat'),
  ...session,
  leaseMs: z.number().min(1).max(leaseMsMax),
  /** The stamp of the newest grant received. */
  stamp: stamp.nullable(),
  /** The unacknowledged commands, starting at number `first`. */
  first: whole,
  orders: z.array(order).max(serverLeaseOrdersMax),
  /** The number of responses received. */
  acknowledged: whole,
});
export type LeaseHeartbeat = z.output<typeof heartbeat>;

const grant = z.object({
  kind: z.literal('grant'),
  ...session,
  stamp,
  /** All unacknowledged responses, starting at number `first`. */
  first: whole,
  answers: z.array(answer).max(serverLeaseAnswersMax),
  /** The number of commands received. */
  acknowledged: whole,
});
export type LeaseGrant = z.output<typeof grant>;

const message = z.discriminatedUnion('kind', [heartbeat, grant]);
export type ServerLeaseMessage = LeaseHeartbeat | LeaseGrant;

/** Tenant ids start at 1. */
export const serverLeaseKey: QuietStream = { tenantId: tenantId(0), stream: logStreamId(0) };

export const encodeServerLease = (value: ServerLeaseMessage): Uint8Array =>
  Buffer.from(JSON.stringify(value));

const utf8 = new TextDecoder();

export function decodeServerLease(bytes: Uint8Array): ServerLeaseMessage | PalfMessageProblem {
  let value: unknown;
  try {
    value = JSON.parse(utf8.decode(bytes));
  } catch {
    return { kind: 'problem', what: 'a lease heartbeat is not JSON' };
  }
  const parsed = message.safeParse(value);
  if (parsed.success) return parsed.data;
  return {
    kind: 'problem',
    what: `a lease heartbeat has an invalid ${parsed.error.issues[0]?.path.join('.')}`,
  };
}
