// The namespaces whose services the lists show. They are separated by commas, and none means all.
import { account, chosenTenant } from './login';
import { currentLocation, href, namespacesParam, navigate, useLocation } from './router';

/** Each tenant, or behind the gateway each of its users, has its own namespaces. */
const storageKey = `clew.namespaces ${document.baseURI} ${account?.user ?? chosenTenant}`;

export const useNamespaces = (): string => useLocation().query.get(namespacesParam) ?? '';

/** Shows the current page for some namespaces, and remembers them for the next visit. */
export function setNamespaces(list: string): void {
  const { path, query } = currentLocation();
  const next = new URLSearchParams(query);
  next.set(namespacesParam, list);
  navigate(href(path, next));
  try {
    localStorage.setItem(storageKey, list);
  } catch {
    // localStorage is blocked, so only the address has them.
  }
}

/** Returns the namespaces that the user chose last. */
export function rememberedNamespaces(): string {
  try {
    return localStorage.getItem(storageKey) ?? '';
  } catch {
    return ''; // localStorage is blocked
  }
}
