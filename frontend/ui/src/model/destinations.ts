import { complete } from './complete';

/** A suggestion in the top bar's search box. */
export interface Destination {
  kind: 'service' | 'query' | 'find';
  text: string;
  path: string;
  query: Record<string, string>;
}

const mostServices = 7;

/** Returns the suggestions, most likely first: a service whose name equals or starts with the text, otherwise a
 * search for the text. Only the server can classify an ID, since 32 digits may be a trace ID or a request ID. */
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
