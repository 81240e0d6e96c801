/** The sessions of each token. One that a stream has finished with is kept for the token's next stream. */
import { createHash } from 'node:crypto';
import { ObError } from '../base/errors.ts';
import { type TenantToken, tenantTokenText } from '../base/tenant-token.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import { loginMs, spareSessionMs, spareSessionsMax, spareSessionsPerTokenMax, streamsMax } from './limits.ts';
import { type SqlPort, SqlSession } from './sql-session.ts';

export interface Login extends TenantToken {
  /** Stands for the token in lookups, whose timing then reveals nothing of the secret. */
  readonly key: string;
}

export const loginOf = (token: TenantToken): Login => ({
  ...token,
  key: createHash('sha256').update(tenantTokenText(token)).digest('base64'),
});

export class SessionPool {
  readonly #port: SqlPort;
  readonly #clock: Clock;
  /** The sessions that are logged in, by login key. */
  readonly #open = new Map<string, { count: number; readonly spare: SqlSession[] }>();
  readonly #expiries = new Map<SqlSession, Timer>();
  readonly #all = new Set<SqlSession>();

  constructor(port: SqlPort, clock: Clock) {
    this.#port = port;
    this.#clock = clock;
  }

  /** Logs in unless the token has a session. Throws what `SqlSession.logIn` throws. */
  async verify(login: Login): Promise<void> {
    if (!this.#open.has(login.key)) this.release(login, await this.open(login));
  }

  takeSpare({ key }: Login): SqlSession | undefined {
    const session = this.#open.get(key)?.spare.pop();
    if (session !== undefined) this.#keep(session);
    return session;
  }

  /** Throws OBS_LIBSQL_FULL, and what `SqlSession.logIn` throws. */
  async open(login: Login): Promise<SqlSession> {
    if (this.#all.size >= streamsMax + spareSessionsMax)
      throw new ObError('OBS_LIBSQL_FULL', { what: 'another session' });
    let isCounted = false;
    const session: SqlSession = new SqlSession(this.#port, () => {
      this.#all.delete(session);
      this.#keep(session);
      const open = isCounted ? this.#open.get(login.key) : undefined;
      if (open?.spare.includes(session) === true) open.spare.splice(open.spare.indexOf(session), 1);
      if (open !== undefined && --open.count === 0) this.#open.delete(login.key);
    });
    this.#all.add(session);
    const timer = this.#clock.after(loginMs, () => session.close('the login timed out'));
    await session.logIn(login).finally(() => timer.cancel());
    isCounted = !session.isClosed;
    const open = this.#open.get(login.key) ?? { count: 0, spare: [] };
    if (isCounted) this.#open.set(login.key, { ...open, count: open.count + 1 });
    return session;
  }

  /** The session must have no open transaction and no running command. */
  release({ key }: Login, session: SqlSession): void {
    const spare = this.#open.get(key)?.spare;
    if (session.isClosed || spare === undefined) return;
    const close = (): void => session.close('it was not needed');
    if (spare.length >= spareSessionsPerTokenMax) return close();
    spare.push(session);
    this.#expiries.set(session, this.#clock.after(spareSessionMs, close));
    const [oldest] = this.#expiries.keys();
    if (this.#expiries.size > spareSessionsMax) oldest?.close('it was not needed');
  }

  close(): void {
    for (const session of this.#all) session.close('the listener stopped');
  }

  #keep(session: SqlSession): void {
    this.#expiries.get(session)?.cancel();
    this.#expiries.delete(session);
  }
}
