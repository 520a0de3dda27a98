// Stores the user's query history and saved queries in the browser.
import type { SavedView } from '../../../api/saved-queries';
import { account, chosenTenant } from '../../../state/login';
import { apiURL } from '../../../state/router';
import { createStore, type Store } from '../../../state/store';
import { seal, unseal } from './vault';

export interface KeptQuery extends SavedView {
  /** For a history entry, the name is the query. */
  name: string;
  /** Milliseconds since 1970. */
  at: number;
}

export const maxQueryLength = 4096;
export const maxOwn = 200;
const maxHistory = 50;

// The key includes the base URL and the user. Behind the gateway the base URL names the tenant, and several users
// may share a browser.
const keyOf = (list: string): string => `clew.${list} ${JSON.stringify([apiURL('').pathname, account?.tenant ?? chosenTenant, account?.user ?? ''])}`;

const isKept = (q: Partial<KeptQuery> | null): q is KeptQuery => typeof q?.name === 'string' && typeof q.query === 'string' && Number.isFinite(q.at);

function read(key: string, secret?: string): KeptQuery[] | null {
  try {
    const text = localStorage.getItem(key);
    const list: unknown = JSON.parse(text && secret ? unseal(secret, text) : text ?? '[]');
    return Array.isArray(list) ? list.filter(isKept) : [];
  } catch {
    return null; // localStorage is blocked or holds invalid data
  }
}

export interface KeptList extends Store<KeptQuery[]> {
  /** Returns false if the browser cannot store the change, which then lasts only until the page is closed. */
  change(how: (list: KeptQuery[]) => KeptQuery[]): boolean;
}

function keptList(name: string): KeptList {
  const vault = account?.vault;
  const key = vault ? `clew.${name} ${vault.name}` : keyOf(name);
  const stored = (): KeptQuery[] | null => read(key, vault?.key);
  const store = createStore(stored() ?? []);
  addEventListener('storage', (e) => (e.key === key || e.key === null) && store.set(stored() ?? []));
  const kept: KeptList = {
    ...store,
    change(how) {
      store.set(how(stored() ?? store.get())); // another tab may have written
      try {
        const text = JSON.stringify(store.get());
        localStorage.setItem(key, vault ? seal(vault.key, text) : text);
        return true;
      } catch {
        return false;
      }
    },
  };
  if (vault) moveInto(kept, keyOf(name));
  return kept;
}

/** Moves the queries that were stored without encryption. */
function moveInto(kept: KeptList, plainKey: string): void {
  const plain = read(plainKey);
  if (!plain?.length) return;
  const moved = kept.change((list) => [...plain, ...list.filter((q) => !plain.some((p) => p.name === q.name))]);
  if (moved) localStorage.removeItem(plainKey);
}

/** Newest first. */
export const history = keptList('history');

/** By name. */
export const own = keptList('queries');

/** Adds a query to the history, which has it once, with its last grouping and selection. */
export function remember(view: SavedView): void {
  const query = view.query.trim();
  if (/^(\{\s*\})?$/.test(query) || query.length > maxQueryLength) return;
  history.change((list) => [{ ...view, name: query, query, at: Date.now() }, ...list.filter((h) => h.query !== query)].slice(0, maxHistory));
}
