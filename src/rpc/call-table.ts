/**
 * The table of calls between the servers of a cluster. A row has a call's wire name, its destination, its
 * time limits and the schemas of its bodies, from which both the caller and the handler get their types. Each
 * layer has a section of the table, because a row names that layer's types.
 *
 * Servers of different releases exchange these calls, so a name and the shape of a body must never change.
 */
import { z } from 'zod';
import { netAddress } from '../base/address.ts';
import { ObError } from '../base/errors.ts';
import { type NodeId, sysTenantId, type TenantId } from '../base/scalars.ts';
import type { LeaderCallOptions, LeaderCalls } from './leader-calls.ts';
import { parseBody } from './node-body.ts';
import type { NodeCalls } from './node-calls.ts';

/** A chosen server, the leader of a tenant, or the leader of the root service. */
type Destination = 'server' | 'leader' | 'root';

interface Row<To = Destination, Request = z.ZodType, Response = z.ZodType> {
  readonly to: To;
  readonly limits: LeaderCallOptions;
  readonly request: Request;
  readonly response: Response;
  /** The bodies may contain bytes and big integers, and so travel as text. */
  readonly hasCells?: true;
}

/** A body that is not validated: it is large, or only a server of this cluster can have made it. */
export const trusted = <Value>(): z.ZodType<Value, Value> => z.custom<Value>();
/** A body that its receiver ignores, or passes on. */
export const anything: z.ZodUnknown = z.unknown();

export const atServer = <Request, Response>(
  timeoutMs: number,
  request: Request,
  response: Response,
): Row<'server', Request, Response> => ({
  to: 'server',
  limits: { timeoutMs, findMs: 0, repeatable: false },
  request,
  response,
});

const atLeaderOf =
  <To extends Destination>(to: To) =>
  <Request, Response>(
    limits: LeaderCallOptions,
    request: Request,
    response: Response,
  ): Row<To, Request, Response> => ({ to, limits, request, response });
export const atLeader = atLeaderOf('leader');
export const atRoot = atLeaderOf('root');

/** Sends a request's body, and returns the response's. `to` exists only for the compiler. */
export interface Route<To extends Destination> {
  (name: string, body: unknown, limits: LeaderCallOptions): Promise<unknown>;
  readonly to?: To;
}

export const toServer =
  (calls: Pick<NodeCalls, 'request'>, server: NodeId): Route<'server'> =>
  (name, body, limits) =>
    calls.request(server, name, body, limits);

/** Whichever server or arbiter is at that address. */
export const toAddress =
  (calls: Pick<NodeCalls, 'requestAt'>, address: string): Route<'server'> =>
  (name, body, limits) =>
    calls.requestAt(netAddress(address), name, body, limits);

export const toLeader =
  (leaders: Pick<LeaderCalls, 'ask'>, id: TenantId, tenant?: string): Route<'leader'> =>
  (name, body, limits) =>
    leaders.ask(id, `tenant ${tenant === undefined ? id : `'${tenant}'`}`, name, body, limits);

export const toRoot =
  (leaders: Pick<LeaderCalls, 'ask'>, what = 'the root service'): Route<'root'> =>
  (name, body, limits) =>
    leaders.ask(sysTenantId, what, name, body, limits);

/** A leader's call may also go to a server that is known to lead, or to the leader of the sys tenant. */
type RouteOf<Call extends Row> = Route<Call['to'] extends 'leader' ? Destination : Call['to']>;

/** What a sender passes for a schema. It is only read. */
type Sent<Schema> = Unchanged<z.input<Schema>>;
type Unchanged<Value> = unknown extends Value
  ? Value
  : Value extends string | number | boolean | bigint | Uint8Array
    ? Value
    : { readonly [Key in keyof Value]: Unchanged<Value[Key]> };

type Handler<Call extends Row> = (
  request: z.output<Call['request']>,
  progress: (report: unknown) => void,
) => Sent<Call['response']> | Promise<Sent<Call['response']>>;

export type RequestOf<
  Table extends { rows: Record<string, Row> },
  Name extends keyof Table['rows'],
> = z.output<Table['rows'][Name]['request']>;
export type ResponseOf<
  Table extends { rows: Record<string, Row> },
  Name extends keyof Table['rows'],
> = z.output<Table['rows'][Name]['response']>;

export class CallTable<Rows extends Record<keyof Rows, Row>> {
  readonly rows: Rows;

  constructor(rows: Rows) {
    this.rows = rows;
  }

  /** Throws what the route and the handler throw, and OBS_NODE_BAD_REQUEST for a malformed body. */
  async ask<Name extends keyof Rows & string>(
    route: RouteOf<Rows[Name]>,
    name: Name,
    request: Sent<Rows[Name]['request']>,
    limits?: Partial<LeaderCallOptions>,
  ): Promise<z.output<Rows[Name]['response']>> {
    const row = this.rows[name];
    const body = await route(name, write(row, request), limits ? { ...row.limits, ...limits } : row.limits);
    return parseBody<Rows[Name]['response']>(row.response, read(row, body));
  }

  /** Serves those rows, until the returned function is called. */
  serve(
    calls: Pick<NodeCalls, 'onRequest'>,
    handlers: { readonly [Name in keyof Rows]?: Handler<Rows[Name]> },
  ): () => void {
    const stops = Object.entries(handlers as Record<string, Handler<Row>>).map(([name, handle]) => {
      const row = this.rows[name as keyof Rows];
      return calls.onRequest(name, async (body, _from, progress) =>
        write(row, await handle(parseBody(row.request, read(row, body)), progress)),
      );
    });
    return () => stops.forEach(stop => stop());
  }
}

const write = ({ hasCells }: Row, value: unknown): unknown =>
  hasCells ? JSON.stringify(value ?? null, cellAsJson) : value;

function read({ hasCells }: Row, body: unknown): unknown {
  if (!hasCells) return body;
  try {
    return JSON.parse(String(body), jsonAsCell);
  } catch {
    // The parser's message is left out, because it may quote a secret.
    throw new ObError('OBS_NODE_BAD_REQUEST', { what: 'the body is not JSON text' });
  }
}

function cellAsJson(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return { $integer: String(value) };
  return value instanceof Uint8Array ? { $bytes: Buffer.from(value).toString('base64') } : value;
}

function jsonAsCell(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if ('$bytes' in value && typeof value.$bytes === 'string')
    return new Uint8Array(Buffer.from(value.$bytes, 'base64'));
  return '$integer' in value && typeof value.$integer === 'string' ? BigInt(value.$integer) : value;
}
