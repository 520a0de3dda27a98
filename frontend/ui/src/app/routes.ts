import type { ComponentType } from 'preact';
import type { PageProps } from '../state/router';

export interface Route {
  /** A path pattern, in which segments that start with a colon match anything: "/trace/:id". */
  pattern: string;
  /** Entry in the main navigation, if it has one. */
  nav?: string;
  /** Whether the entry is left out where the top bar has no room for it. The top bar's menu has it too. */
  yields?: boolean;
  /** The navigation entry to highlight, for a page that has none of its own. */
  within?: string;
  /** The key that opens the page when pressed after g. */
  key?: string;
  /** Whether the shell shows the time range picker. */
  timed?: boolean;
  /** Names all time, for a page that shows that unless the URL has a time range. */
  whole?: string;
  /** What a page that cannot show one environment says while one is selected. */
  coversAll?: string;
  /** Whether the shell shows the picker of namespaces, unless the URL opens one service or namespace. On the other pages,
   * it says that the selected namespaces do not apply. */
  byNamespace?: boolean;
  /** Whether the page shows one thing, such as a trace, so that no filter could apply. */
  single?: boolean;
  /** Whether the entry appears only for tenants that have spans of language models. */
  needsModels?: boolean;
  /** What the page cannot show of other namespaces to a namespace-restricted user. */
  hides?: string;
  /** Whether the page is refused to such a user, and so has no entry for them. */
  needsAllNamespaces?: boolean;
  /** Whether the page is prefetched. */
  prefetch?: boolean;
  /** Pages are loaded when they are first opened. */
  load: () => Promise<{ default: ComponentType<PageProps> }>;
}

const incidents = { timed: true, byNamespace: true, whole: 'All stored', coversAll: 'The incidents of all environments are listed.', load: () => import('../pages/findings') };

const attributes = 'Attributes, events and status codes';
const codes = 'Status codes, and so refusals and some failures,';
const dependencies = 'Calls to databases, queues and external services';

export const routes: Route[] = [
  { pattern: '/services', nav: 'Services', key: 'v', prefetch: true, timed: true, byNamespace: true, hides: codes, load: () => import('../pages/services') },
  { pattern: '/service', within: '/services', timed: true, hides: 'Status codes, versions, exceptions and calls to dependencies', load: () => import('../pages/service') },
  { pattern: '/search', nav: 'Traces', key: 's', timed: true, hides: attributes, load: () => import('../pages/search') },
  { pattern: '/traces', within: '/search', timed: true, hides: attributes, load: () => import('../pages/subject/traces') },
  { pattern: '/incidents', nav: 'Incidents', key: 'n', ...incidents },
  { pattern: '/findings', within: '/incidents', ...incidents },
  { pattern: '/incident/:id', within: '/incidents', single: true, load: () => import('../pages/incident') },
  { pattern: '/breakdown', within: '/services', timed: true, hides: 'Statements, peers and status codes', load: () => import('../pages/breakdown') },
  { pattern: '/errors', nav: 'Errors', key: 'e', timed: true, byNamespace: true, hides: 'Exceptions, messages and status codes', load: () => import('../pages/errors') },
  { pattern: '/explore', nav: 'Explore', key: 'x', prefetch: true, timed: true, hides: attributes, load: () => import('../pages/explore') },
  { pattern: '/map', nav: 'Map', key: 'm', prefetch: true, timed: true, byNamespace: true, hides: dependencies, load: () => import('../pages/map') },
  { pattern: '/models', nav: 'Models', key: 'l', timed: true, needsModels: true, hides: 'Calls of language models', load: () => import('../pages/models') },
  { pattern: '/alerts', nav: 'Alerts', key: 'a', coversAll: 'The rules and SLOs of all environments are listed.', load: () => import('../pages/alerts') },
  { pattern: '/alert', within: '/alerts', single: true, load: () => import('../pages/alert') },
  { pattern: '/objective', within: '/alerts', single: true, coversAll: 'An SLO counts the spans of its own environment, or of all.', load: () => import('../pages/objective') },
  { pattern: '/dependency', within: '/map', timed: true, hides: dependencies, load: () => import('../pages/dependency') },
  { pattern: '/compare', single: true, hides: attributes, load: () => import('../pages/compare') },
  { pattern: '/upload', single: true, load: () => import('../pages/upload') },
  { pattern: '/usage', nav: 'Usage', key: 'u', timed: true, whole: 'All stored', coversAll: 'Usage covers all environments.', needsAllNamespaces: true, load: () => import('../pages/usage') },
  { pattern: '/archive', nav: 'Archive', key: 'h', yields: true, needsAllNamespaces: true, coversAll: 'The archive has the traces of all environments.', load: () => import('../pages/archive') },
  { pattern: '/trace/:id', single: true, load: () => import('../pages/trace') },
];

export function match(pattern: string, path: string): Record<string, string> | null {
  const want = pattern.split('/');
  const got = path.replace(/\/$/, '').split('/');
  if (want.length !== got.length) return null;
  const params: Record<string, string> = {};
  for (let i = 0; i < want.length; i++) {
    const w = want[i];
    if (w.startsWith(':')) {
      try {
        params[w.slice(1)] = decodeURIComponent(got[i]);
      } catch {
        return null;
      }
    } else if (w !== got[i]) return null;
  }
  return params;
}
