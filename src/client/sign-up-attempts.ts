/**
 * Carries one sign-up to a server that can serve it, for the client library and the proxy. A sign-up can be
 * repeated, also concurrently, so a server that is slow to respond does not hold up the call to the next.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isObError, type ObError } from '../base/errors.ts';

/** How long a server has the call to itself. */
const headStartMsMax = 1_000;
/** After this long, the call to a server is abandoned and may be repeated. The server continues meanwhile. */
const attemptMs = 10_000;
const retryMs = 250;

export interface SignUpServer {
  readonly url: string;
  readonly token: string | null;
}

export interface SignUpAttempts<Result> {
  /** Called for each round. Returns at least one server, the most promising first, or throws. */
  readonly servers: () => readonly SignUpServer[];
  readonly send: (server: SignUpServer, signal: AbortSignal) => Promise<Result>;
  readonly timeoutMs: number;
  /** After this long, transient errors end the call unless a server is still working on it. */
  readonly patienceMs?: number;
  /** Whether a server that refuses the token is expected to accept it soon. */
  readonly awaitsToken?: () => boolean;
}

const isTransient = ({ kind, code }: ObError): boolean =>
  ['unavailable', 'not-leader', 'unknown'].includes(kind) ||
  // Too few servers are up now.
  code === 'OBS_LOCALITY_TOO_FEW_SERVERS';

/** Another site may accept the call: this one may not have the token or the template yet. */
const concernsOneSite = ({ code }: ObError): boolean =>
  code === 'OBS_API_UNAUTHORIZED' || code === 'OBS_SERVER_NO_SUCH_TENANT';

/**
 * An unknown outcome must not be hidden. A standby's refusal says little. That a site does not know the token
 * says the least, because a standby site has it only after a role change.
 */
const mostTelling = (errors: readonly ObError[]): ObError | undefined =>
  errors.find(({ kind }) => kind === 'unknown') ??
  errors.find(({ code }) => code === 'OBS_SIGN_UP_NOT_RECOVERED' || code === 'OBS_SITE_TAKING_OVER') ??
  errors.find(({ code }) => code !== 'OBS_SIGN_UP_NOT_PRIMARY' && code !== 'OBS_API_UNAUTHORIZED') ??
  errors.find(({ code }) => code !== 'OBS_API_UNAUTHORIZED') ??
  errors[0];

export async function attemptSignUp<Result>(options: SignUpAttempts<Result>): Promise<Result> {
  const { servers, send, timeoutMs, patienceMs = timeoutMs, awaitsToken } = options;
  const began = performance.now();
  const leftOf = (ms: number): number => Math.ceil(began + ms - performance.now());
  const keyOf = ({ url, token }: SignUpServer): string => `${url} ${token}`;
  const errors = new Map<string, ObError>();
  const running = new Map<string, Promise<void>>();
  /** The servers that did not finish an attempt, and have last said that they are busy with the tenant. */
  const working = new Set<string>();
  /** Aborted once an attempt has decided the call. That ends the other attempts and any pause. */
  const decided = new AbortController();
  let outcome: Promise<Result> | undefined;
  // Attempts set it while the loop waits, which the compiler's narrowing cannot see.
  const decision = (): Promise<Result> | undefined => outcome;

  const start = (server: SignUpServer): Promise<void> => {
    const key = keyOf(server);
    working.delete(key);
    const abandoned = new AbortController();
    const timer = setTimeout(() => abandoned.abort(), Math.max(1, Math.min(attemptMs, leftOf(timeoutMs))));
    const attempt = send(server, AbortSignal.any([decided.signal, abandoned.signal]));
    const decide = (): void => {
      outcome ??= attempt;
      decided.abort();
    };
    const ended = attempt
      .then(decide, (error: unknown) => {
        if (!isObError(error) || !(isTransient(error) || concernsOneSite(error))) decide();
        else if (errors.get(key)?.kind !== 'unknown') errors.set(key, error);
        else if (error.code === 'OBS_SERVER_TENANT_BUSY') working.add(key);
      })
      .finally(() => {
        clearTimeout(timer);
        running.delete(key);
      });
    running.set(key, ended);
    return ended;
  };
  const pause = (ms: number): Promise<void> =>
    sleep(Math.max(0, Math.min(ms, leftOf(timeoutMs))), undefined, { signal: decided.signal }).catch(
      (error: unknown) => {
        if (!decided.signal.aborted) throw error;
      },
    );

  try {
    for (;;) {
      const all = servers();
      const headStartMs = Math.min(headStartMsMax, timeoutMs / (2 * all.length));
      for (const server of all) {
        if (!running.has(keyOf(server))) await Promise.race([start(server), pause(headStartMs)]);
        if (outcome !== undefined || leftOf(timeoutMs) <= 0) break;
      }
      if (leftOf(timeoutMs) <= retryMs) await Promise.all(running.values());
      if (outcome !== undefined) return await outcome;
      const failures = [...errors.values()];
      const mayChange = failures.some(isTransient) || awaitsToken?.() === true;
      const leftMs = leftOf(working.size > 0 ? timeoutMs : patienceMs);
      if (running.size === 0 && (!mayChange || leftMs <= retryMs)) throw mostTelling(failures);
      await pause(running.size === 0 ? retryMs : headStartMs);
      const late = decision();
      if (late !== undefined) return await late;
    }
  } finally {
    decided.abort();
  }
}
