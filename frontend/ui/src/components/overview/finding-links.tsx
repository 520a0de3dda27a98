import type { Finding } from '../../api/findings';
import { rangeHref } from '../../app/range';
import { href } from '../../app/router';
import { wordsOf } from '../../model/findings';
import { serviceParams } from '../../model/services';
import { fixedRange, type TimeRange } from '../../model/time-range';

export interface Link {
  text: string;
  to: string;
}

/** tenant is needed only while several are open. */
export const incidentHref = (id: string, tenant?: string): string => href(`/incident/${encodeURIComponent(id)}`, tenant ? { tenant } : {});

/** The parameter that selects the environment of a finding. A finding of the selected environment names none. */
export const environmentOf = (f: Finding): Record<string, string> => (f.environment ? { environment: f.environment } : {});

/** The time of a finding, and an equally long period before it. now is the end of an ongoing one. */
export function rangeAround(f: Finding, now: number): TimeRange {
  const to = f.until ?? now;
  return fixedRange(f.since - Math.max(to - f.since, 5 * 60e3), to);
}

/** Links to the calls of a finding. */
export function callLinks(f: Finding, around: TimeRange): Link[] {
  if (!f.query) return [];
  const { word } = wordsOf(f);
  const linkTo = (text: string, path: string, query: Record<string, string>): Link => ({ text, to: rangeHref(path, { ...query, ...environmentOf(f) }, around) });
  if (!word) return [linkTo('Explore the calls', '/explore', { q: f.query })];
  // The selection repeats the query's conditions, which Explore already has in its query field.
  const repeated = f.query.replace(/ }$/, ' && ');
  const diff = f.selection.startsWith(repeated) ? `{ ${f.selection.slice(repeated.length)}` : f.selection;
  const links = [linkTo('What is different?', '/explore', { q: f.query, diff })];
  if (f.kind === 'errors') links.push(linkTo('View errors', '/errors', serviceParams({ name: f.service, serviceNamespace: f.serviceNamespace })));
  return links;
}

/** Links to the example traces of a finding. */
export function traceLinks(f: Finding): Link[] {
  const { example, normal } = f;
  if (!example) return normal ? [{ text: 'A trace from before', to: href(`/trace/${normal.traceId}`, { span: normal.spanId }) }] : [];
  const { word } = wordsOf(f);
  return [
    { text: word === 'slow' || word === 'failed' ? `A ${word} trace` : 'An example trace', to: href(`/trace/${example.traceId}`, { span: example.spanId }) },
    { text: 'Compare with a normal trace', to: href('/compare', { a: example.traceId, span: example.spanId, ...(normal && { b: normal.traceId, bSpan: normal.spanId }) }) },
  ];
}

export const Links = ({ list }: { list: Link[] }) => <div class="next-steps">{list.map((l) => <a key={l.text} href={l.to}>{l.text}</a>)}</div>;
