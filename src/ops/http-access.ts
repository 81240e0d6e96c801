/**
 * Decides whether an HTTP request may proceed. `http.token` has the scope `operate`; a named token has the
 * scope it was created with. A dashboard session has the scope of the token that asked for its login URL, and
 * ends with that token. It is accepted only from the server's own page: other pages on the same host receive
 * the cookie too, whatever their port.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { ownTokenName } from '../api/cluster/event-types.ts';
import type { TokenInfo, TokenScope } from '../api/cluster/token-types.ts';
import type { SignUpRequest } from '../api/sign-up.ts';
import { ObError } from '../base/errors.ts';
import type { Clock } from '../platform/clock.ts';
import { hashToken } from './api-tokens.ts';
import { Sessions } from './dashboard/sessions.ts';
import { sessionMs } from './limits.ts';
import { signUpScopeOf } from './sign-up.ts';

export interface HttpRequest {
  readonly method: string;
  readonly headers: IncomingHttpHeaders;
}

type Token = Pick<TokenInfo, 'name' | 'scope' | 'template'> & { readonly hash: string };

export interface Credential {
  readonly kind: 'token' | 'session';
  readonly token: Token;
  /** The value of a session's cookie, without the token's name. */
  readonly session?: string;
}

/** Cookies are not separated by port, so each server on a host needs a name of its own. */
const cookieName = ({ headers }: HttpRequest): string =>
  `obstandby_session_${/:(\d+)$/.exec(headers.host ?? '')?.[1] ?? 'default'}`;

export class HttpAccess {
  readonly #secret: string;
  readonly #own: Token;
  readonly #named: () => readonly Token[];
  readonly #clock: Clock;
  /** The sessions, by the hash of their token. */
  readonly #sessions = new Map<string, Sessions>();

  /** `named` returns the tokens that are valid now. */
  constructor(token: string, named: () => readonly Token[], clock: Clock) {
    this.#secret = token;
    this.#own = { name: ownTokenName, scope: 'operate', hash: hashToken(token) };
    this.#named = named;
    this.#clock = clock;
  }

  /**
   * `needs` is the weakest acceptable kind of credential. Throws OBS_API_UNAUTHORIZED, OBS_API_FORBIDDEN,
   * OBS_API_SCOPE, OBS_SIGN_UP_SCOPE.
   */
  check(request: HttpRequest, needs: Credential['kind'], scope: TokenScope = 'read'): Credential {
    const credential = this.credentialOf(request);
    if (credential === null) throw new ObError('OBS_API_UNAUTHORIZED');
    if (credential.kind === 'session') {
      if (needs === 'token')
        throw new ObError('OBS_API_FORBIDDEN', {
          why: 'a dashboard session can only read, change roles and manage proxies',
        });
      checkOrigin(request);
    }
    const { token } = credential;
    if (token.scope === 'operate' || token.scope === scope) return credential;
    throw token.scope === 'read' ? new ObError('OBS_API_SCOPE', { name: token.name }) : beyondSignUp(token);
  }

  /** The valid credential that a request carries, or null. */
  credentialOf(request: HttpRequest): Credential | null {
    const bearer = /^Bearer (.+)$/i.exec(request.headers.authorization ?? '')?.[1];
    if (bearer !== undefined) {
      // The time that it takes to compare hashes reveals nothing about a token.
      const hash = hashToken(bearer);
      const token = this.#tokens().find(each => each.hash === hash);
      if (token !== undefined) return { kind: 'token', token };
    }
    const prefix = `${cookieName(request)}=`;
    // Under a path prefix, the browser also sends the cookie of a server at a shorter path.
    for (const cookie of request.headers.cookie?.split(/;\s*/) ?? []) {
      if (!cookie.startsWith(prefix)) continue;
      const [session = '', name] = cookie.slice(prefix.length).split(':');
      const token = this.#tokens().find(each => each.name === name);
      if (token !== undefined && this.#sessionsOf(token).isValid(session))
        return { kind: 'session', token, session };
    }
    return null;
  }

  issueLoginCode({ token }: Credential): string {
    return this.#sessionsOf(token).issueCode();
  }

  /** Returns a new session's Set-Cookie header. Throws OBS_API_LOGIN_EXPIRED, OBS_API_FORBIDDEN. */
  logIn(request: HttpRequest, code: string, path: string): string {
    checkOrigin(request);
    for (const token of this.#tokens()) {
      const session = this.#sessions.get(token.hash)?.redeem(code) ?? null;
      if (session === null) continue;
      const secure = request.headers.origin?.startsWith('https:') === true ? '; Secure' : '';
      return `${cookieName(request)}=${session}:${token.name}; Max-Age=${sessionMs / 1_000}; Path=${path}; HttpOnly; SameSite=Strict${secure}`;
    }
    throw new ObError('OBS_API_LOGIN_EXPIRED');
  }

  /** Ends the session, and returns the Set-Cookie header that removes it. Throws as `check` does. */
  logOut(request: HttpRequest, path: string): string {
    const { token, session } = this.check(request, 'session');
    if (session !== undefined) this.#sessionsOf(token).end(session);
    return `${cookieName(request)}=; Max-Age=0; Path=${path}; HttpOnly; SameSite=Strict`;
  }

  #tokens(): readonly Token[] {
    return [this.#own, ...this.#named().map(token => ({ ...token, ...signUpScopeOf(token.hash) }))];
  }

  /** Each token signs with a key of its own, so a new token with the same name does not revive a session. */
  #sessionsOf({ hash }: Token): Sessions {
    const known = this.#sessions.get(hash);
    if (known !== undefined) return known;
    const valid = new Set(this.#tokens().map(token => token.hash));
    for (const other of this.#sessions.keys()) if (!valid.has(other)) this.#sessions.delete(other);
    const sessions = new Sessions(`${this.#secret} ${hash}`, this.#clock);
    this.#sessions.set(hash, sessions);
    return sessions;
  }
}

const beyondSignUp = ({ name, template }: Token): ObError =>
  new ObError('OBS_SIGN_UP_SCOPE', { name, template });

/**
 * Any other template could be a customer. A tenant's root could change its role and where its log goes.
 * An earlier state has what was deleted from the template. Throws OBS_SIGN_UP_SCOPE.
 */
export function checkSignUp(token: Token, { template, rootPassword, untilScn }: SignUpRequest): void {
  const asksForMore = rootPassword !== undefined || untilScn !== undefined;
  if (token.scope === 'sign-up' && (template !== token.template || asksForMore)) throw beyondSignUp(token);
}

/** Browsers send Origin with every POST. They do not let another origin read the response to a GET. */
function checkOrigin({ method, headers }: HttpRequest): void {
  if (method !== 'GET' && URL.parse(headers.origin ?? '')?.host !== (headers.host ?? ''))
    throw new ObError('OBS_API_FORBIDDEN', { why: "the request does not come from this server's dashboard" });
}
