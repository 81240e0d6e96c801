/** The dashboard's entry point: logs in, follows the server's overviews, and routes by URL fragment. */
import { type JSX, render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { isObError } from '../base/errors.ts';
import { ageText, secondsText } from '../base/quantities.ts';
import { EventsPage } from './events-page.tsx';
import { JobsPage } from './jobs-page.tsx';
import { api, logInFromUrl, useLive, useLoaded } from './live.ts';
import { Notices, postNotice } from './notices.tsx';
import { OverviewPage } from './overview-page.tsx';
import { ProxiesPage } from './proxies-page.tsx';
import { Account, Session } from './session.tsx';
import { TenantPage } from './tenant-page.tsx';
import { ErrorNotice, type PageProps, Pending, SiteNames } from './widgets.tsx';

/** With many tenants, overviews are further apart than this. */
const liveSeconds = 5;
const sessionReloadMs = 10_000;

const tenantsTab = { href: '#/', label: 'Tenants', Content: OverviewPage };
const tabs = [
  tenantsTab,
  { href: '#/jobs', label: 'Jobs', Content: JobsPage },
  { href: '#/proxies', label: 'Proxies', Content: ProxiesPage },
  { href: '#/events', label: 'Events', Content: EventsPage },
];
const tabOf = (fragment: string): (typeof tabs)[number] =>
  tabs.find(({ href }) => href === fragment.split('?')[0]) ?? tenantsTab;

function useFragment(): string {
  const [fragment, setFragment] = useState(location.hash);
  useEffect(() => {
    const changed = (): void => {
      if (location.hash.startsWith('#login=')) location.reload();
      else setFragment(location.hash);
    };
    addEventListener('hashchange', changed);
    return () => removeEventListener('hashchange', changed);
  }, []);
  return fragment;
}

function App({ loginError }: { loginError: unknown }): JSX.Element {
  const { overview, ageSeconds, isStale, error } = useLive();
  const fragment = useFragment();
  const isLoggedOut = isObError(error, 'OBS_API_UNAUTHORIZED');
  const isLoggedIn = overview !== null && !isLoggedOut;
  // Another tab may log in with another token.
  const { value: session } = useLoaded(
    async () => (isLoggedIn ? api.session() : null),
    `${isLoggedIn} ${isStale} ${Math.floor((overview?.time ?? 0) / sessionReloadMs)}`,
  );
  useEffect(() => {
    if (isLoggedIn && loginError !== null)
      postNotice('That login URL did not work, so your earlier session continues.', loginError);
  }, [isLoggedIn]);
  useEffect(() => {
    const mark = isStale ? '(stale) ' : overview?.causes?.length ? '(!) ' : '';
    document.title = overview === null ? 'obstandby' : `${mark}${overview.site} · obstandby`;
  });
  return (
    <>
      <header>
        <a class="brand" href="#/">
          <img src="assets/icon.svg" alt="" width="22" height="22" />
          {overview?.site ?? 'obstandby'}
        </a>
        <nav>
          {tabs.map(({ href, label }) => (
            <a key={href} href={href} aria-current={href === tabOf(fragment).href ? 'page' : undefined}>
              {label}
            </a>
          ))}
        </nav>
        {isLoggedIn && (
          <span class={`live ${isStale ? 'status critical' : 'muted'}`}>
            {isStale ? 'Stale' : ageSeconds < liveSeconds ? 'Live' : `As of ${ageText(ageSeconds)}`}
          </span>
        )}
        {isLoggedIn && session !== null && <Account {...session} />}
      </header>
      <main>
        {isLoggedOut ? (
          <LoggedOut loginError={loginError} />
        ) : overview === null ? (
          <Pending error={error} text="Connecting…" />
        ) : (
          <SiteNames.Provider value={overview.siteNames}>
            <Notices />
            {isStale && (
              <section class="notice critical" role="alert">
                <h2>No data from this server for {secondsText(ageSeconds)}.</h2>
                <p>Everything below is out of date, and the current lag is unknown. Reconnecting…</p>
              </section>
            )}
            <div class={isStale ? 'page stale' : 'page'}>
              <Session.Provider value={session}>
                <Page fragment={fragment} overview={overview} isStale={isStale} />
              </Session.Provider>
            </div>
          </SiteNames.Provider>
        )}
      </main>
    </>
  );
}

function Page({ fragment, overview, isStale }: PageProps & { fragment: string }): JSX.Element {
  const name = /^#\/tenants\/([\w-]+)$/.exec(fragment)?.[1];
  if (name !== undefined) return <TenantPage key={name} name={name} overview={overview} isStale={isStale} />;
  const { Content } = tabOf(fragment);
  return <Content overview={overview} isStale={isStale} />;
}

const LoggedOut = ({ loginError }: { loginError: unknown }): JSX.Element => (
  <section class="card login">
    <h1>Log in</h1>
    {loginError !== null && <ErrorNotice error={loginError} />}
    <p>Run this on the server, and open the URL that it prints:</p>
    <pre>obstandby dashboard --config FILE</pre>
  </section>
);

const loginError = await logInFromUrl().then(
  () => null,
  (error: unknown) => error,
);
render(<App loginError={loginError} />, document.body);
