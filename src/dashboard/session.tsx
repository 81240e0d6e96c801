/** Who is logged in, what they may do, and the way out. */
import { createContext, type JSX } from 'preact';
import { useContext } from 'preact/hooks';
import { ownTokenName } from '../api/cluster/event-types.ts';
import type { ApiClient } from '../client/api-client.ts';
import { api } from './live.ts';
import { postNotice } from './notices.tsx';

type SessionInfo = Awaited<ReturnType<ApiClient['session']>>;

/** Null until the server has said. */
export const Session = createContext<SessionInfo | null>(null);

export const useMayOperate = (): boolean => useContext(Session)?.scope === 'operate';

function logOut(): void {
  api.logOut().then(
    () => location.reload(),
    (error: unknown) => postNotice('You are still logged in.', error),
  );
}

export const Account = ({ name, scope }: SessionInfo): JSX.Element => (
  <span class="account">
    <span class="muted" title="The API token that asked for the login URL">
      {name === ownTokenName ? "Server's token" : name}
      {scope !== 'operate' && ', read-only'}
    </span>
    <button type="button" class="link" onClick={logOut}>
      Log out
    </button>
  </span>
);
