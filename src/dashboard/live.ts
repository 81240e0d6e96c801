/** The page's connection to its server: login, the overviews, and the requests that follow them. */
import { useEffect, useReducer, useState } from 'preact/hooks';
import type { Overview } from '../api/status/overview-types.ts';
import { isObError } from '../base/errors.ts';
import { ApiClient } from '../client/api-client.ts';

/** The page's own directory, which a reverse proxy may have put under a path prefix. */
const url = new URL('.', location.href).href.slice(0, -1);
export const api = new ApiClient({ url, token: null });

/** The tenants that each overview lists. The others are fetched on request. */
export const pageRows = 50;

const retryMs = 2_000;
const requestMsMax = 30_000;
/** A value is out of date once its renewal has taken this long. */
const refreshMsMax = 5_000;
/** Data is stale once it is this much later than two intervals. */
const graceMs = 2_000;

export interface Live {
  readonly overview: Overview | null;
  /** How long ago the overview arrived. */
  readonly ageSeconds: number;
  /** The next overview is overdue, or its request has failed. */
  readonly isStale: boolean;
  /** Why the last request failed, or null. */
  readonly error: unknown;
}

/** Exchanges a login URL's code for a session. The code is in the fragment, so no server logs it. */
export async function logInFromUrl(): Promise<void> {
  const code = /^#login=([\w-]+)$/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, '', location.pathname);
  await api.logIn(code);
}

/**
 * Asks for each overview. A browser has six connections to a server for all its tabs, so no tab may hold one
 * open. The server shares one sample among all who ask.
 */
export function useLive(): Live {
  const [received, setReceived] = useState<{ overview: Overview; at: number } | null>(null);
  const [error, setError] = useState<unknown>(null);
  const now = useNow();

  useEffect(() => {
    let timer: number | undefined;
    let isAsking = false;
    const poll = async (): Promise<void> => {
      isAsking = true;
      const signal = AbortSignal.timeout(requestMsMax);
      try {
        const overview = await new ApiClient({ url, token: null, signal }).overview({ limit: pageRows });
        setReceived({ overview, at: Date.now() });
        setError(null);
        timer = window.setTimeout(() => void poll(), overview.intervalMs);
      } catch (cause) {
        setError(cause);
        if (!isObError(cause, 'OBS_API_UNAUTHORIZED')) timer = window.setTimeout(() => void poll(), retryMs);
      } finally {
        isAsking = false;
      }
    };
    // A browser slows the timers of a hidden tab. Another tab may also have logged in meanwhile.
    const catchUp = (): void => {
      if (document.hidden || isAsking) return;
      clearTimeout(timer);
      void poll();
    };
    document.addEventListener('visibilitychange', catchUp);
    addEventListener('focus', catchUp);
    void poll();
  }, []);

  if (received === null) return { overview: null, ageSeconds: 0, isStale: false, error };
  const ageMs = Math.max(0, now - received.at);
  const isStale = error !== null || ageMs > 2 * received.overview.intervalMs + graceMs;
  return { overview: received.overview, ageSeconds: ageMs / 1_000, isStale, error };
}

/** The time, renewed at this interval. */
export function useNow(intervalMs = 1_000): number {
  const [now, setNow] = useState(Date.now());
  useEffect(() => {
    const ticker = window.setInterval(() => setNow(Date.now()), intervalMs);
    return () => clearInterval(ticker);
  }, []);
  return now;
}

export interface Loaded<Value> {
  readonly value: Value | null;
  /** Why `value` is missing or out of date. */
  readonly error: unknown;
}

/** Loads again whenever `key` changes. The last value is kept meanwhile, and after an error. */
export function useLoaded<Value>(load: () => Promise<Value>, key: string): Loaded<Value> {
  const [state, setState] = useState<Loaded<Value> & { key: string | null }>({
    value: null,
    error: null,
    key: null,
  });
  const [isLoading, setLoading] = useState(false);
  // One request at a time, so that a slow server does not collect a queue of them.
  useEffect(() => {
    if (isLoading || state.key === key) return;
    setLoading(true);
    const error = new Error('this is out of date, because the last request for it has had no response');
    const overdue = setTimeout(
      () => setState(last => (last.value === null ? last : { ...last, error })),
      refreshMsMax,
    );
    void load()
      .then(
        value => setState({ value, error: null, key }),
        (error: unknown) => setState(({ value }) => ({ value, error, key })),
      )
      .then(() => {
        clearTimeout(overdue);
        setLoading(false);
      });
  });
  return state;
}

/** A text that is kept in the URL's fragment, so that it survives Back and can be linked to. */
export function useParameter(name: string): [string, (value: string) => void] {
  const [path = '', query] = location.hash.split('?');
  const [, render] = useReducer((count: number) => count + 1, 0);
  const store = (value: string): void => {
    const suffix = value === '' ? '' : `?${new URLSearchParams({ [name]: value }).toString()}`;
    history.replaceState(null, '', `${path || '#/'}${suffix}`);
    render(undefined);
  };
  return [new URLSearchParams(query).get(name) ?? '', store];
}
