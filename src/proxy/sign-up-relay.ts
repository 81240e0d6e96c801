/**
 * Serves `tenant-sign-up` at the proxy's libSQL port, by passing it to the site of the template's primary.
 * That site checks the caller's token. The proxy adds no credential of its own.
 *
 * Must never call a site whose role epoch is below the highest one known, or an address that only a tenant
 * has registered.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { z } from 'zod';
import type { RouteTable, TenantRoute } from '../api/proxy/route-types.ts';
import type { ErrorCode } from '../base/catalogue.ts';
import { isObError, messageOf, ObError } from '../base/errors.ts';
import { askForSignUp } from '../client/route-request.ts';
import { routesOf } from '../client/route-lookup.ts';
import { findTarget } from '../client/routing.ts';
import { attemptSignUp, type SignUpServer } from '../client/sign-up-attempts.ts';
import { parseStrictJson } from '../codec/untrusted-input.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import { signUpBytesMax } from '../base/sign-up-path.ts';
import { signUpMs, signUpPatienceMs, signUpsMax, tokenMoveMs } from './limits.ts';

interface SiteServer {
  /** The id of its site, once that has responded. */
  readonly site: string | undefined;
  readonly url: string;
  readonly isUp: boolean;
}

export interface SignUpRelayOptions {
  readonly routes: () => { table(): RouteTable; configServers(): readonly SiteServer[] };
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The site checks the other fields. */
const bodySchema = z.looseObject({ template: z.string().max(64) });

/** As at a server, any other error is a line of a response with status 200. */
const statuses: Partial<Record<ErrorCode, number>> = {
  OBS_API_BAD_REQUEST: 400,
  OBS_API_ARGUMENTS: 400,
  OBS_API_UNAUTHORIZED: 401,
  OBS_API_SCOPE: 403,
  OBS_API_FORBIDDEN: 403,
  OBS_SIGN_UP_SCOPE: 403,
  OBS_LIBSQL_BODY_TOO_LARGE: 413,
  OBS_LIBSQL_FULL: 503,
};

/** The copies that may be the template's primary, if any site has it. Throws OBS_PROXY_AMBIGUOUS_TENANT. */
function newestCopies(table: RouteTable, template: string): readonly TenantRoute[] {
  const target = findTarget(table, template, null);
  if (target === 'ambiguous') throw new ObError('OBS_PROXY_AMBIGUOUS_TENANT', { tenant: template });
  const routes = target === 'unknown' ? [] : routesOf(table, target.identity);
  const newest = Math.max(...routes.map(({ epoch }) => epoch));
  const primaries = routes.filter(({ epoch, role }) => epoch === newest && role === 'PRIMARY');
  // A site whose leader has not reported since a restart has epoch 0.
  const unreported = routes.filter(({ epoch }) => epoch === 0 && newest > 0);
  return [
    ...(primaries.length > 0 ? primaries : routes.filter(({ epoch }) => epoch === newest)),
    ...unreported,
  ];
}

export class SignUpRelay {
  readonly #options: SignUpRelayOptions;
  /** By the identity of a template: its newest epoch, and when a sign-up first saw that. */
  readonly #epochs = new Map<string, { readonly epoch: number; readonly at: number }>();
  #running = 0;

  constructor(options: SignUpRelayOptions) {
    this.#options = options;
  }

  /** Never rejects. */
  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const respond = (status: number, line: object): void => {
      const type = status === 200 ? 'application/x-ndjson' : 'application/json';
      response.writeHead(status, { 'content-type': type }).end(`${JSON.stringify(line)}\n`);
      request.resume();
    };
    try {
      const token = /^Bearer (.+)$/i.exec(request.headers.authorization ?? '')?.[1];
      if (token === undefined) throw new ObError('OBS_API_UNAUTHORIZED');
      respond(200, { kind: 'result', value: await this.#relay(token, await bodyOf(request)) });
    } catch (error) {
      if (!isObError(error) && !request.socket.destroyed)
        this.#options.logger.error({ error: String(error) }, 'a sign-up failed');
      const told = isObError(error) ? error : new ObError('OBS_BUG', { what: messageOf(error) });
      respond(statuses[told.code] ?? 200, { kind: 'error', error: told.toJSON() });
    }
  }

  async #relay(token: string, body: z.output<typeof bodySchema>): Promise<unknown> {
    if (this.#running >= signUpsMax) throw new ObError('OBS_LIBSQL_FULL', { what: 'another sign-up' });
    this.#running += 1;
    try {
      return await attemptSignUp({
        servers: () => this.#serversFor(body.template, token),
        send: (server, signal) => askForSignUp({ ...server, body, signal }),
        timeoutMs: signUpMs,
        patienceMs: signUpPatienceMs,
        awaitsToken: () => this.#hasJustMoved(body.template),
      });
    } finally {
      this.#running -= 1;
    }
  }

  /** Throws OBS_PROXY_AMBIGUOUS_TENANT, OBS_SIGN_UP_NOT_PRIMARY. */
  #serversFor(template: string, token: string): SignUpServer[] {
    const routes = this.#options.routes();
    const all = routes.configServers();
    const copies = newestCopies(routes.table(), template);
    // One site can say what is wrong with a template that none has, or the table may be a moment behind.
    const sites =
      copies.length > 0 ? copies.map(({ site }) => site) : [(all.find(({ isUp }) => isUp) ?? all[0])?.site];
    const own = sites.flatMap(id => all.filter(({ site }) => site === id));
    if (own.length === 0) {
      const nextStep = "This proxy has no access to the site of the template's primary. Add that site to it.";
      throw new ObError('OBS_SIGN_UP_NOT_PRIMARY', { template, nextStep });
    }
    const up = own.filter(({ isUp }) => isUp);
    return (up.length > 0 ? up : own).map(({ url }) => ({ url, token }));
  }

  /** A site accepts the tokens of a template a moment after it has become its primary. */
  #hasJustMoved(template: string): boolean {
    const { routes, clock } = this.#options;
    const [copy] = newestCopies(routes().table(), template);
    if (copy === undefined || copy.epoch <= 1) return false;
    const { identity, epoch } = copy;
    const known = this.#epochs.get(identity);
    if (known?.epoch === epoch) return clock.now() - known.at < tokenMoveMs;
    if (this.#epochs.size >= signUpsMax) this.#epochs.clear();
    this.#epochs.set(identity, { epoch, at: clock.now() });
    return true;
  }
}

/** Throws OBS_LIBSQL_BODY_TOO_LARGE, OBS_API_BAD_REQUEST. */
async function bodyOf(request: IncomingMessage): Promise<z.output<typeof bodySchema>> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > signUpBytesMax) {
      const nextStep = 'A sign-up has only a name, a template, a secret and a root password.';
      throw new ObError('OBS_LIBSQL_BODY_TOO_LARGE', { max: signUpBytesMax, nextStep });
    }
    chunks.push(chunk);
  }
  const { data } = bodySchema.safeParse(parseStrictJson(Buffer.concat(chunks)));
  if (data === undefined)
    throw new ObError('OBS_API_BAD_REQUEST', {
      what: 'a sign-up is JSON with a name, a template and a secret',
    });
  return data;
}
