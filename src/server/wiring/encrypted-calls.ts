/**
 * The table of the calls about the site that servers encrypt, because they carry credentials and the
 * cluster's connections may be plain. Servers of different releases exchange them, so a call's name, its
 * context and the shape of its bodies must never change.
 */
import { z } from 'zod';
import { type NodeId, type RoleEpoch, sysTenantId, type TenantId } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ColdPeriod } from '../../ops/cold/vouching.ts';
import type { HandoverRequest } from '../../ops/role-change/cold-roles.ts';
import { keyStateSchema, type KeyState } from '../../ops/site/site-keys.ts';
import type { ReplicaRequest, StandbyRequest } from '../../replica/cold/cooler.ts';
import type { Visit } from '../../replica/cold/warm-set.ts';
import { decryptJson, encryptJson } from '../../rpc/encrypted-json.ts';
import type { LeaderCallOptions } from '../../rpc/leader-calls.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import type { ColdEntry, ColdIntent } from '../../sys/cold-record.ts';

/** How a value travels as the body of a request or a response. */
interface Body<Value> {
  write(box: SecretBox, value: Value): unknown;
  read(box: SecretBox, body: unknown): Value;
}

const sealedBody = z.object({ sealed: z.string() });

/** Only a holder of the cluster's key can make an encrypted body, so some are not validated. */
const trusted = <Value>(): z.ZodType<Value> => z.custom<Value>();

const plain = <Value>(shape: z.ZodType<Value>): Body<Value> => ({
  write: (_box, value) => value,
  read: (_box, body) => parseBody(shape, body),
});

const encrypted = <Value>(context: string, shape: z.ZodType<Value>): Body<Value> => ({
  write: (box, value) => ({ sealed: encryptJson(box, context, value) }),
  read: (box, body) => parseBody(shape, decryptJson(box, context, parseBody(sealedBody, body).sealed)),
});

/** Encrypts `{ value }` instead of the value itself, so that an undefined value can be sent as JSON too. */
function wrapped<Value>(context: string, shape: z.ZodType<Value>): Body<Value> {
  const envelope = encrypted(context, trusted<{ value: unknown }>());
  return {
    write: (box, value) => envelope.write(box, { value }),
    read: (box, body) => parseBody(shape, envelope.read(box, body).value),
  };
}

const cold = <Request, Response = unknown>(): { request: Body<Request>; response: Body<Response> } => ({
  request: wrapped('cold', trusted<Request>()),
  response: wrapped('cold', trusted<Response>()),
});

const invitation = <Value>(shape: z.ZodType<Value>): Body<Value> => wrapped('invitation', shape);
const keyState = encrypted<KeyState>('site key exchange', keyStateSchema);
const location = encrypted('archive location', z.string());

/** An encrypted location beside plain fields. */
const withLocation = <Fields extends object>(fields: z.ZodType<Fields>): Body<[string, Fields]> => ({
  write: (box, [where, rest]) => ({ ...rest, ...(location.write(box, where) as object) }),
  read: (box, body) => [location.read(box, body), parseBody(fields, body)],
});

const anything = plain(z.unknown());
const ofUser = plain(z.object({ user: z.string() }));
const ofIncarnation = z.object({ incarnation: z.string().default('') });

const table = {
  'cold.propose': cold<ColdIntent, ColdEntry | null>(),
  'cold.confirm': cold<ColdEntry>(),
  'cold.release': cold<ColdEntry>(),
  'cold.replica': cold<ReplicaRequest>(),
  'cold.standby': cold<[site: string, StandbyRequest]>(),
  'cold.primary': cold<[site: string, name: string]>(),
  'cold.visits': cold<null, readonly Visit[]>(),
  'cold.vouch': cold<readonly ColdPeriod[], readonly TenantId[]>(),
  'cold.fence': cold<[TenantId, { epoch: RoleEpoch; site: string }]>(),
  'cold.poll': cold<null>(),
  'cold.give': cold<[site: string, HandoverRequest]>(),
  'cold.site': cold<[site: string, request: object]>(),
  'site.pairedSites': {
    request: invitation(
      z.object({ name: z.string(), hash: z.string(), known: z.array(z.string()).readonly() }),
    ),
    response: invitation(z.unknown()),
  },
  'site.invitation': {
    request: ofUser,
    response: invitation(z.object({ id: z.string(), storedKey: z.hex(), serverKey: z.hex() }).nullable()),
  },
  'site.admit': {
    request: invitation(
      z.object({ op: z.string(), user: z.string(), from: z.string(), request: z.unknown() }),
    ),
    response: invitation(z.unknown()),
  },
  'site.secret': {
    request: ofUser,
    response: encrypted('site secret', z.object({ secret: z.string().nullable() })),
  },
  'site.keys': { request: anything, response: keyState },
  'site.storeKeys': { request: keyState, response: plain(z.object({ isSaved: z.boolean() })) },
  'tenant.users': {
    request: wrapped('users', trusted<TenantId>()),
    response: wrapped('users', trusted<{ scn: number; users: (string | number | { hex: string })[][] }>()),
  },
  'catalogue.keys': { request: location, response: location },
  'catalogue.backup': { request: withLocation(ofIncarnation), response: anything },
  'catalogue.users': {
    request: withLocation(ofIncarnation.extend({ name: z.string() })),
    response: anything,
  },
};

type EncryptedOp = keyof typeof table;
type RequestOf<Op extends EncryptedOp> = ReturnType<(typeof table)[Op]['request']['read']>;
type ResponseOf<Op extends EncryptedOp> = ReturnType<(typeof table)[Op]['response']['read']>;

/** The compiler relates a call's request to its response only through a mapped type. */
const rows: { [Op in EncryptedOp]: { request: Body<RequestOf<Op>>; response: Body<ResponseOf<Op>> } } = table;

/** Sends the request's body, and returns the response's. */
export type Send = (op: string, body: unknown) => Promise<unknown>;

export const toServer =
  (calls: NodeCalls, server: NodeId, timeoutMs: number): Send =>
  (op, body) =>
    calls.request(server, op, body, { timeoutMs });

/** The request may be repeated at another server. */
export const toLeader =
  (node: ClusterNode, id: TenantId, limits: Omit<LeaderCallOptions, 'repeatable'>, name?: string): Send =>
  (op, body) => {
    const what = id === sysTenantId ? 'the root service' : `tenant ${name === undefined ? id : `'${name}'`}`;
    return node.leaders.ask(id, what, op, body, { ...limits, repeatable: true });
  };

export class EncryptedCalls {
  readonly #box: SecretBox;

  constructor(box: SecretBox) {
    this.#box = box;
  }

  async ask<Op extends EncryptedOp>(send: Send, op: Op, value: RequestOf<Op>): Promise<ResponseOf<Op>> {
    const { request, response } = rows[op];
    return response.read(this.#box, await send(op, request.write(this.#box, value)));
  }

  serve<Op extends EncryptedOp>(
    calls: Pick<NodeCalls, 'onRequest'>,
    op: Op,
    handle: (value: RequestOf<Op>) => Promise<ResponseOf<Op>>,
  ): void {
    const { request, response } = rows[op];
    calls.onRequest(op, async body => response.write(this.#box, await handle(request.read(this.#box, body))));
  }
}
