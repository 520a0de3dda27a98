import type { FoundValue, SummaryQuery } from '../api/summaries';
import { attribute, ofService, quote, spanset } from './traceql';

/** Converts a search to readable TraceQL. found lists the scopes in which the results had the tags.
 * Returns '' for the edge.* tags in alert links, which only the server can translate. */
export function searchTraceQL(q: SummaryQuery, found: FoundValue[]): string {
  if (Object.keys(q.attributes ?? {}).some((key) => key.startsWith('edge.'))) return '';
  return spanset(
    q.service === 'unknown-service' ? `(${ofService(q.service)} || !(resource.service.name != ""))` : q.service ? ofService(q.service) : '',
    q.operation ? `(name = ${quote(q.operation)} || span:operation = ${quote(q.operation)})` : '',
    q.durationMin ? `duration >= ${q.durationMin}` : '',
    q.durationMax ? `duration <= ${q.durationMax}` : '',
    ...Object.entries(q.attributes ?? {}).map(([key, value]) => ofTag(key, value, found)),
    ...(q.values ?? []).map((value) => `has(${quote(value)})`),
  );
}

/** Converts one tag. tag() has exactly the semantics of a search tag, and is used where a plain comparison would
 * miss these traces. */
function ofTag(key: string, value: string, found: FoundValue[]): string {
  const foundIn = (...scopes: string[]): boolean => found.some((f) => scopes.some((s) => f.key === `${s}.${key}`));
  const field = fieldOf(key, value);
  if (!key || key.startsWith('otel.') || value.startsWith('[') || foundIn('event', 'instrumentation') || (field && foundIn('span', 'resource'))) {
    return `tag(${quote(key)}, ${quote(value)})`;
  }
  const name = attribute('', key);
  // Search tags do not distinguish numbers from strings, but TraceQL does.
  const typed = /^(true|false|-?(0|[1-9]\d{0,17})(\.\d*[1-9])?)$/.test(value);
  return field || (typed ? `(${name} = ${value} || ${name} = ${quote(value)})` : `${name} = ${quote(value)}`);
}

function fieldOf(key: string, value: string): string {
  if (key === 'error' && /^(true|false)$/.test(value)) return `status ${value === 'true' ? '=' : '!='} error`;
  return key === 'span.kind' && /^(unspecified|internal|server|client|producer|consumer)$/.test(value) ? `kind = ${value}` : '';
}
