import type { ErrorGroup, Names } from './answers';
import { complete } from './complete';
import { gap, titleOf } from './error-groups';
import { serviceLabel } from './services';
import { serviceSubject, subjectAddress, type Address } from './subject';
import { parseTags } from './tags';

/** A suggestion in the top bar's search box. */
export interface Destination extends Address {
  kind: 'service' | 'named' | 'query' | 'find' | 'search';
  text: string;
  /** Says what it is. */
  detail: string;
}

const mostNames = 9;

/** Returns the pages that can be found by name. Of names that fit equally well, the first is suggested first. */
export function namedPages(services: string[], names?: Names, groups: ErrorGroup[] = []): Destination[] {
  return [
    ...services.map((name): Destination => ({ kind: 'service', text: name, detail: 'service', ...subjectAddress(serviceSubject({ name })) })),
    ...(names?.dependencies ?? []).map((d): Destination => ({ kind: 'named', text: d.name, detail: d.kind, ...subjectAddress({ of: 'dependency', ...d }) })),
    // People mostly look for the endpoint, and not for the spans that call it.
    ...(names?.operations ?? []).toSorted((a, b) => Number(b.kind === 'server') - Number(a.kind === 'server')).map((o): Destination => {
      const service = { name: o.service, serviceNamespace: o.serviceNamespace };
      return { kind: 'named', text: o.name, detail: `${o.kind} in ${serviceLabel(service)}`, ...subjectAddress(serviceSubject(service, o.name, o.kind)) };
    }),
    ...groups.map((g): Destination => {
      const text = [titleOf(g), g.message?.replaceAll(gap, '*')].filter(Boolean).join(': ');
      return { kind: 'named', text, detail: `error in ${g.services[0].service}`, path: '/errors', query: { group: g.id } };
    }),
  ];
}

/** Says whether a text is conditions for the Traces page. It may also be a log line that names a trace, or one value
 * with spaces, and is then only possibly so. */
function readsAsConditions(text: string): 'likely' | 'possibly' | undefined {
  const parsed = parseTags(text);
  if ('error' in parsed) return undefined;
  const pairs = Object.values(parsed.tags);
  const errorsOnly = parsed.tags.error === 'true';
  if (!errorsOnly && (pairs.length === 0 || pairs.length + parsed.values.length < 2)) return undefined;
  if (/trace|[0-9a-f]{16}/i.test(text)) return 'possibly';
  return errorsOnly || (parsed.values.length === 0 && !pairs.some((value) => value.includes('='))) ? 'likely' : 'possibly';
}

/** Returns the suggestions, most likely first: a page whose name equals or starts with the text, otherwise a
 * search for the text. Only the server can classify an ID, since 32 digits may be a trace ID or a request ID. */
export function destinations(typed: string, pages: Destination[]): Destination[] {
  const text = typed.trim();
  if (!text) return [];
  // Log lines begin with a brace as well: JSON, a Python dict, or a map such as {traceId=…}.
  const logged = /^\{\s*(["'][^"']*["']\s*:|(.*[\s,])?\w*trace[-_]?id\s*[=:])/i.test(text);
  if (/^[(\s]*\{/.test(text) && !logged) return [{ kind: 'query', text, detail: 'Explore', path: '/explore', query: { q: text } }];
  const lower = text.toLowerCase();
  const list = complete(pages.map((page) => ({ value: page.text, page })), text).map((c) => c.page)
    .sort((a, b) => Number(b.text.toLowerCase() === lower) - Number(a.text.toLowerCase() === lower)).slice(0, mostNames);
  const find: Destination = { kind: 'find', text, detail: 'find in traces', path: '/search', query: { find: text } };
  const search: Destination = { kind: 'search', text, detail: 'search with these conditions', path: '/search', query: { tags: text, match: 'trace' } };
  const conditions = logged ? undefined : readsAsConditions(text);
  const searches = conditions ? { likely: [search, find], possibly: [find, search] }[conditions] : [find];
  list.splice(list.filter((page) => page.text.toLowerCase().startsWith(lower)).length, 0, ...searches);
  return list;
}
