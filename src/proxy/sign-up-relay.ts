/**
 * Serves `tenant-sign-up` at the proxy's libSQL port, by passing it to the site of the template's primary.
 * That site checks the caller's token. The proxy adds no credential of its own.
 *
 * Must never call a site whose role epoch is below the highest one known, an address that only a tenant has
 * registered, or any pair but the template's.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { z } from 'zod';
import type { RouteTable, TenantRoute } from '../api/proxy/route-types.ts';
import type { SignUpRequest } from '../api/sign-up.ts';
import type { ErrorCode } from '../base/catalogue.ts';
import { isObError, messageOf, ObError } from '../base/errors.ts';
import { scn } from '../base/scalars.ts';
import { askForSignUp } from '../client/route-request.ts';
import { routesNamed, routesOf } from '../client/route-lookup.ts';
import { findTarget } from '../client/routing.ts';
import { attemptSignUp, type SignUpAttempts, type SignUpServer } from '../client/sign-up-attempts.ts';
import { parseStrictJson } from '../codec/untrusted-input.ts';
import { type Clock, sleep } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import { signUpBytesMax } from '../base/sign-up-path.ts';
import {
  signUpMs,
  signUpPatienceMs,
  signUpRoutesMs,
  signUpsMax,
  tokenMoveMs,
  unknownTenantPollMs,
} from './limits.ts';
import { hasSeveral, lacksPair, type Pairs } from './pairs-core.ts';
import { type NameRequest, type PairView, SignUpNames } from './sign-up-names.ts';

interface SiteServer {
  /** The id of its site, once that has responded. */
  readonly site: string | undefined;
  readonly url: string;
  readonly isUp: boolean;
}

export interface SignUpRelayOptions {
  readonly routes: () => { table(): RouteTable; configServers(): readonly SiteServer[] };
  readonly pairs: () => Pairs;
  /** The result of this sign-up, if it is the one that created the tenant. */
  readonly resultFor: (request: SignUpRequest, identity: string) => object | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The site checks the other fields. */
const bodySchema = z.looseObject({ template: z.string().max(64) });
type Body = z.output<typeof bodySchema>;

/** The same for a wrong token and for an unknown template, so that it reveals no tenant's name. */
const unauthorized = (): ObError =>
  new ObError('OBS_API_UNAUTHORIZED', {
    nextStep: "Check the template's name, and send a token that was created at the template's pair.",
  });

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
  readonly #names: SignUpNames;
  /** The sign-ups in progress at each pair. Those whose pair is not known yet are under null. */
  readonly #running = new Map<string | null, number>();

  constructor(options: SignUpRelayOptions) {
    this.#options = options;
    this.#names = new SignUpNames(options.clock);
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

  #relay(token: string, body: Body): Promise<unknown> {
    const pairs = this.#options.pairs();
    if (hasSeveral(pairs)) return this.#relayAmongPairs(token, body);
    const [pair = ''] = pairs.values();
    return this.#attempt(token, body, pair, (server, signal) => askForSignUp({ ...server, body, signal }));
  }

  /** Each pair has its own limit, so a hung one refuses no sign-up of another. Throws OBS_LIBSQL_FULL. */
  async #counted<Result>(pair: string | null, run: () => Promise<Result>): Promise<Result> {
    const running = (): number => this.#running.get(pair) ?? 0;
    if (running() >= signUpsMax) throw new ObError('OBS_LIBSQL_FULL', { what: 'another sign-up' });
    this.#running.set(pair, running() + 1);
    try {
      return await run();
    } finally {
      this.#running.set(pair, running() - 1);
    }
  }

  #attempt(
    token: string,
    { template }: Body,
    pair: string,
    send: SignUpAttempts<unknown>['send'],
  ): Promise<unknown> {
    return this.#counted(pair, () =>
      attemptSignUp({
        servers: () => this.#serversFor(template, token, pair),
        send,
        timeoutMs: signUpMs,
        patienceMs: signUpPatienceMs,
        awaitsToken: () => this.#hasJustMoved(template),
      }),
    );
  }

  async #relayAmongPairs(token: string, body: Body): Promise<unknown> {
    const { template, untilScn } = body;
    // The site refuses a body in which these are not strings.
    const [name = '', secret = ''] = [body['name'], body['secret']].map(each =>
      typeof each === 'string' ? each : '',
    );
    const original = { name, template, secret, untilScn: isCount(untilScn) ? scn(untilScn) : undefined };
    const request: NameRequest = {
      name,
      pair: await this.#counted(null, () => this.#pairOf(template)),
      resultFor: identity => this.#options.resultFor(original, identity),
    };
    let mayExist = true;
    try {
      return await this.#attempt(token, body, request.pair, async (server, signal) => {
        const verdict = this.#names.claim(this.#view(), request);
        if (verdict === null) return askForSignUp({ ...server, body, signal });
        await checkToken(server, signal);
        if (verdict instanceof ObError) throw verdict;
        return verdict.result;
      });
    } catch (error) {
      mayExist = !isObError(error) || (error.kind !== 'invalid' && error.code !== 'OBS_API_UNREACHABLE');
      throw isObError(error, 'OBS_API_UNAUTHORIZED') ? unauthorized() : error;
    } finally {
      this.#names.release(this.#view().table, request, mayExist);
    }
  }

  #view(): PairView {
    const routes = this.#options.routes();
    return {
      table: routes.table(),
      pairs: this.#options.pairs(),
      isUp: id => routes.configServers().some(({ site, isUp }) => isUp && site === id),
    };
  }

  /** Throws OBS_PROXY_PAIR_UNKNOWN, OBS_PROXY_AMBIGUOUS_TENANT, or OBS_API_UNAUTHORIZED if none has it. */
  async #pairOf(template: string): Promise<string> {
    const { clock } = this.#options;
    const deadline = clock.now() + signUpRoutesMs;
    for (;;) {
      const { table, pairs } = this.#view();
      const isPartial = lacksPair(table, pairs);
      const copies = isPartial ? [] : [...newestCopies(table, template), ...routesNamed(table, template)];
      const [pair] = copies.flatMap(({ site }) => pairs.get(site) ?? []);
      if (pair !== undefined) return pair;
      if (clock.now() >= deadline) throw isPartial ? new ObError('OBS_PROXY_PAIR_UNKNOWN') : unauthorized();
      await sleep(clock, unknownTenantPollMs);
    }
  }

  /** Throws OBS_PROXY_AMBIGUOUS_TENANT, OBS_SIGN_UP_NOT_PRIMARY. */
  #serversFor(template: string, token: string, pair: string): SignUpServer[] {
    const routes = this.#options.routes();
    const pairs = this.#options.pairs();
    const isAllowed = (site = ''): boolean => !hasSeveral(pairs) || pairs.get(site) === pair;
    const all = routes.configServers().filter(({ site }) => isAllowed(site));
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

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) >= 0;

/** A site checks the token before the body, so an empty sign-up shows whether it accepts the token. */
async function checkToken(server: SignUpServer, signal: AbortSignal): Promise<void> {
  await askForSignUp({ ...server, body: {}, signal }).catch((error: unknown) => {
    if (!isObError(error, 'OBS_API_ARGUMENTS')) throw error;
  });
}

/** Throws OBS_LIBSQL_BODY_TOO_LARGE, OBS_API_BAD_REQUEST. */
async function bodyOf(request: IncomingMessage): Promise<Body> {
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
