import { complete } from './complete';

/** Where a text in the box of the top bar can lead. */
export interface Destination {
  kind: 'service' | 'query' | 'find';
  text: string;
  path: string;
  query: Record<string, string>;
}

const mostServices = 7;

/** The most likely comes first: a service that is or begins with the text, else the search for it. What
 * an ID is of, only the server can say: 32 digits may be a trace's, or a request's. */
export function destinations(typed: string, services: string[]): Destination[] {
  const text = typed.trim();
  if (!text) return [];
  // Log lines begin with a brace as well: JSON, a Python dict, or a map such as {traceId=…}.
  const logged = /^\{\s*(["'][^"']*["']\s*:|(.*[\s,])?\w*trace[-_]?id\s*[=:])/i.test(text);
  if (/^[(\s]*\{/.test(text) && !logged) return [{ kind: 'query', text, path: '/explore', query: { q: text } }];
  const lower = text.toLowerCase();
  const names = complete(services.map((value) => ({ value })), text).map((c) => c.value)
    .sort((a, b) => Number(b.toLowerCase() === lower) - Number(a.toLowerCase() === lower)).slice(0, mostServices);
  const list = names.map((name): Destination => ({ kind: 'service', text: name, path: '/service', query: { name } }));
  list.splice(names.filter((name) => name.toLowerCase().startsWith(lower)).length, 0, { kind: 'find', text, path: '/search', query: { find: text } });
  return list;
}
