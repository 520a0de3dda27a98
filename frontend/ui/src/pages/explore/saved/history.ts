// What the browser keeps of a person's queries: those that were run, and those that were saved.
import { account } from '../../../app/login';
import { apiURL } from '../../../app/router';
import { createStore, type Store } from '../../../app/store';

export interface KeptQuery {
  /** In the history it is the query. */
  name: string;
  query: string;
  /** Milliseconds since 1970. */
  at: number;
}

export const maxQueryLength = 4096;
export const maxOwn = 200;
const maxHistory = 50;

// Behind the gateway the base has the tenant's name, and several people may use one browser.
const keyOf = (list: string): string => `clew.${list} ${JSON.stringify([apiURL('').pathname, account?.tenant ?? '', account?.user ?? ''])}`;

const isKept = (q: Partial<KeptQuery> | null): q is KeptQuery => typeof q?.name === 'string' && typeof q.query === 'string' && Number.isFinite(q.at);

function read(key: string): KeptQuery[] | null {
  try {
    const list: unknown = JSON.parse(localStorage.getItem(key) ?? '[]');
    return Array.isArray(list) ? list.filter(isKept) : [];
  } catch {
    return null; // storage is forbidden, or holds something else
  }
}

export interface KeptList extends Store<KeptQuery[]> {
  /** False if the browser does not keep it: then it lasts as long as the page. */
  change(how: (list: KeptQuery[]) => KeptQuery[]): boolean;
}

function keptList(name: string): KeptList {
  const key = keyOf(name);
  const store = createStore(read(key) ?? []);
  addEventListener('storage', (e) => (e.key === key || e.key === null) && store.set(read(key) ?? []));
  return {
    ...store,
    change(how) {
      store.set(how(read(key) ?? store.get())); // another tab may have written
      try {
        localStorage.setItem(key, JSON.stringify(store.get()));
        return true;
      } catch {
        return false;
      }
    },
  };
}

/** Newest first. */
export const history = keptList('history');

/** By name. */
export const own = keptList('queries');

/** Notes that a query was run. */
export function remember(q: string): void {
  const query = q.trim();
  if (/^(\{\s*\})?$/.test(query) || query.length > maxQueryLength) return;
  history.change((list) => [{ name: query, query, at: Date.now() }, ...list.filter((h) => h.query !== query)].slice(0, maxHistory));
}
