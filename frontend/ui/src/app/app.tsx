import type { ComponentType } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { LoginEnded } from './account';
import { ChooseTenant } from './choose-tenant';
import { tenantParam } from '../state/login';
import { rememberedNamespaces } from '../state/namespaces';
import { refreshIfStale } from '../state/range';
import { currentLocation, href, namespacesParam, navigate, useEnvironment, useLocation, type PageProps } from '../state/router';
import { match, routes, type Route } from './routes';
import { useServiceColors } from '../components/service-colors';
import { sessionEnded } from '../state/session';
import { Shell } from './shell';
import { useStore } from '../state/store';
import { tenantKnown } from '../components/tenant';
import { needsTenant } from '../api/http';
import { Loading, Message } from '../components/message';
import { environmentParam } from '../model/environments';
import { rangeNames } from '../model/time-range';

export function App() {
  if (useStore(sessionEnded)) return <LoginEnded />;
  return (
    <Shell>
      <Outlet />
    </Shell>
  );
}

const loaded = new Map<Route, ComponentType<PageProps>>();

/** Prefetches the most visited pages when the browser is idle. */
function loadAhead(): void {
  const next = routes.find((r) => r.prefetch && !loaded.has(r));
  if (!next) return;
  const load = () => next.load().then((m) => { loaded.set(next, m.default); loadAhead(); }, () => undefined); // a failure is reported when the page is opened
  if ('requestIdleCallback' in globalThis) requestIdleCallback(load);
  else setTimeout(load, 500);
}

function Outlet() {
  const { path } = useLocation();
  const environment = useEnvironment();
  const waiting = !useStore(tenantKnown);
  const unnamed = useStore(needsTenant);
  const [, render] = useState({});
  const [failed, setFailed] = useState<Route | null>(null);

  const found = routes.map((route) => ({ route, params: match(route.pattern, path) })).find((m) => m.params);
  const route = found?.route;
  const Page = route && loaded.get(route);
  useMemo(refreshIfStale, [path]); // before the page sends its requests
  const hasColors = useServiceColors(path !== '/upload'); // the page for files promises to make no requests
  useEffect(() => {
    if (path !== '/') return;
    const query = new URLSearchParams(currentLocation().query);
    // Only a visit that names no page gets the remembered ones. The address of a page says what it shows, to anybody.
    if (!query.has(namespacesParam)) query.set(namespacesParam, rememberedNamespaces());
    // The Jaeger UI served its search at this path.
    navigate(href([...query.keys()].every((name) => [...rangeNames, tenantParam, environmentParam, namespacesParam].includes(name)) ? '/services' : '/search', query), { replace: true });
  }, [path]);
  useEffect(() => {
    if (!route || Page) return;
    let current = true;
    route.load().then(
      (m) => { loaded.set(route, m.default); if (current) render({}); loadAhead(); },
      () => { if (current) setFailed(route); },
    );
    return () => { current = false; };
  }, [route]);

  if (path === '/') return null;
  if (unnamed && path !== '/upload') return <ChooseTenant />;
  if (!found) {
    return (
      <Message title="Page not found">
        <a href={href('/search')}>Search for traces</a>
      </Message>
    );
  }
  // A page starts anew in another environment, so that none of its requests needs the environment in its key.
  if (Page && hasColors && !(waiting && found.route.timed)) return <Page key={environment} params={found.params!} />;
  if (failed === found.route) {
    return (
      <Message title="This page did not load" tone="error">
        The server did not respond, or Clew was upgraded since this tab was opened.{' '}
        <a href={window.location.href} target="_self" onClick={(e) => { e.preventDefault(); window.location.reload(); }}>Reload the page</a>
      </Message>
    );
  }
  return <Loading what="page" />;
}
