/** The page's connection to its server: login, the stream of overviews, and requests that follow it. */
import { useEffect, useState } from 'preact/hooks';
import type { Overview } from '../api/status/overview-types.ts';
import { isObError } from '../base/errors.ts';
import { ApiClient } from '../client/api-client.ts';

/** The page's own directory, which a reverse proxy may have put under a path prefix. */
const url = new URL('.', location.href).href.slice(0, -1);
export const api = new ApiClient({ url, token: null });

/** The tenants that the stream lists. The others are fetched on request. */
export const pageRows = 50;

const reconnectMs = 2_000;
/** Data is stale once it is this much later than two intervals. */
const graceMs = 2_000;

export interface Live {
  readonly overview: Overview | null;
  /** How long ago the overview arrived. */
  readonly ageSeconds: number;
  /** The next overview is overdue, or the stream is broken. */
  readonly isStale: boolean;
  /** Why there is no stream; null while there is one, or if the server did not say. */
  readonly error: unknown;
}

/** Exchanges a login URL's code for a session. The code is in the fragment, so no server logs it. */
export async function logInFromUrl(): Promise<void> {
  const code = /^#login=([\w-]+)$/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, '', location.pathname);
  await api.logIn(code);
}

export function useLive(): Live {
  const [received, setReceived] = useState<{ overview: Overview; at: number } | null>(null);
  const [error, setError] = useState<unknown>(null);
  const [isBroken, setBroken] = useState(false);
  const [now, setNow] = useState(Date.now());

  useEffect(() => {
    let source: EventSource | undefined;
    let retry: number | undefined;
    const connect = (): void => {
      source = new EventSource(`${url}/dashboard/events?limit=${pageRows}`);
      source.onmessage = ({ data }: MessageEvent<string>) => {
        setReceived({ overview: JSON.parse(data) as Overview, at: Date.now() });
        setError(null);
        setBroken(false);
      };
      source.onerror = () => {
        source?.close();
        setBroken(true);
        // An event source does not show why it was refused.
        void api
          .overview({ limit: 0 })
          .then(
            () => null,
            (cause: unknown) => cause,
          )
          .then(cause => {
            setError(cause);
            if (!isObError(cause, 'OBS_API_UNAUTHORIZED')) retry = window.setTimeout(connect, reconnectMs);
          });
      };
    };
    connect();
    const ticker = window.setInterval(() => setNow(Date.now()), 1_000);
    return () => {
      source?.close();
      clearTimeout(retry);
      clearInterval(ticker);
    };
  }, []);

  if (received === null) return { overview: null, ageSeconds: 0, isStale: false, error };
  const ageMs = Math.max(0, now - received.at);
  const isStale = isBroken || ageMs > 2 * received.overview.intervalMs + graceMs;
  return { overview: received.overview, ageSeconds: ageMs / 1_000, isStale, error };
}

export interface Loaded<Value> {
  readonly value: Value | null;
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
    void load()
      .then(
        value => setState({ value, error: null, key }),
        (error: unknown) => setState(({ value }) => ({ value, error, key })),
      )
      .then(() => setLoading(false));
  });
  return state;
}
