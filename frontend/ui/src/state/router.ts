import { keepScroll, restoreScroll } from './history-entry';
import { chosenTenant, tenantParam } from './login';
import { createStore, useStore } from './store';
import { environmentParam } from '../model/environments';
import { countedParam, rangeNames } from '../model/time-range';

/** A page's props: the path parameters that its pattern names. */
export interface PageProps {
  params: Record<string, string>;
}

// The app's base URL, from the <base> element that the server writes: "/", a prefix or a tenant's path. Links
// inside the app are relative to it.
const base = new URL('.', document.baseURI);

/** The parameter of the picker of namespaces. Map and Usage have one of their own, in the singular. */
export const namespacesParam = 'namespaces';

export interface Location {
  /** Path below the base, beginning with a slash: "/trace/…". */
  path: string;
  query: URLSearchParams;
  /** True if the user got here with the browser's Back or Forward button. */
  walked: boolean;
}

function read(walked = false): Location {
  const url = new URL(window.location.href);
  const inside = url.pathname.startsWith(base.pathname);
  return { path: inside ? '/' + url.pathname.slice(base.pathname.length) : '/', query: url.searchParams, walked };
}

const location = createStore(read());
window.addEventListener('popstate', () => {
  location.set(read(true));
  restoreScroll();
});

export const useLocation = (): Location => useStore(location);
export const currentLocation = (): Location => location.get();

/** Returns the selected environment. It is empty if all are selected. */
export const currentEnvironment = (): string => location.get().query.get(environmentParam) ?? '';
export const useEnvironment = (): string => useLocation().query.get(environmentParam) ?? '';

/** Shows the current page for an environment, or for all if name is empty. */
export function setEnvironment(name: string): void {
  const { path, query } = currentLocation();
  const next = new URLSearchParams(query);
  next.set(environmentParam, name);
  next.delete(countedParam); // it was the count of another environment
  navigate(href(path, next));
}

/** Returns an app URL for use in links. path begins with a slash. The link keeps the environment and namespaces, unless
 * query has its own. An empty one selects all. It also keeps the time range, so that this survives a visit to
 * a page that has none, unless query has a range or is a URLSearchParams, which is taken as a whole address. */
export function href(path: string, query?: URLSearchParams | Record<string, string>): string {
  const params = new URLSearchParams(query);
  if (!(query instanceof URLSearchParams) && !rangeNames.some((name) => params.has(name))) {
    for (const [name, value] of location.get().query) if (rangeNames.includes(name)) params.set(name, value);
  }
  for (const name of [environmentParam, namespacesParam]) {
    const selected = params.get(name) ?? location.get().query.get(name);
    if (selected) params.set(name, selected);
    else params.delete(name);
  }
  if (chosenTenant) params.set(tenantParam, chosenTenant);
  const q = params.toString();
  return new URL(path.slice(1) + (q && '?' + q), base).href;
}

/** Returns the URL of an API route, such as "api/v3/services". */
export const apiURL = (route: string): URL => new URL(route, base);

/** Navigates to a URL that href returned. */
export function navigate(to: string, how?: { replace?: boolean }): void {
  if (how?.replace) history.replaceState(history.state, '', to);
  else {
    keepScroll();
    history.pushState(null, '', to);
  }
  location.set(read());
  if (!how?.replace) window.scrollTo(0, 0);
}

/** Updates query parameters without adding a history entry. An empty value removes the parameter. */
export function setQuery(changes: Record<string, string>): void {
  const q = new URLSearchParams(window.location.search);
  const before = q.toString();
  for (const [k, v] of Object.entries(changes)) {
    if (v) q.set(k, v);
    else q.delete(k);
  }
  if (q.toString() !== before) navigate(href(currentLocation().path, q), { replace: true });
}

// Plain clicks on links into the app change the page without loading it again.
document.addEventListener('click', (e) => {
  if (e.defaultPrevented || e.button !== 0 || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey) return;
  const a = e.target instanceof Element ? e.target.closest('a') : null;
  if (!a?.href || a.hasAttribute('download') || (a.target && a.target !== '_self')) return;
  const to = new URL(a.href);
  if (to.origin !== base.origin || !to.pathname.startsWith(base.pathname)) return;
  if (to.pathname.startsWith(base.pathname + 'api/')) return;
  if (to.hash && to.pathname === window.location.pathname && to.search === window.location.search) return;
  e.preventDefault();
  navigate(to.href);
});
