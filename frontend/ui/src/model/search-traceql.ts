// Converts between the search form and TraceQL, so that Traces and Explore lead to each other.
import { emptyForm, type SearchForm } from './search-form';
import type { FoundValue, SummaryQuery } from './summaries';
import { formatTags, parseTags } from './tags';
import { attribute, failedCondition, ofService, quote, spanset } from './traceql';
import { conditionsOf, narrow, plainValue, shortField } from './traceql-query';
import { spell, splitAt, words } from './traceql-tokens';

type Conditions = Omit<SummaryQuery, 'startMin' | 'limit'>;

/** Converts a search to readable TraceQL. found lists the scopes in which the results had the tags, and
 * failed is the condition for "Errors only".
 * Returns '' for the tags edge.* and span.role in alert links, which only the server can translate. */
export function searchTraceQL(q: Conditions, found: FoundValue[], failed = failedCondition(true)): string {
  if (Object.keys(q.attributes ?? {}).some((key) => key.startsWith('edge.') || key === 'span.role')) return '';
  if (q.narrow) return narrow(searchTraceQL({ ...q, narrow: '' }, found, failed), q.narrow);
  const operation = [
    q.service === 'unknown-service' ? `(${ofService(q.service)} || !(resource.service.name != ""))` : q.service ? ofService(q.service) : '',
    q.operation ? `(name = ${quote(q.operation)} || span:operation = ${quote(q.operation)})` : '',
  ];
  const duration = q.anywhere ? 'trace:duration' : 'duration';
  const durations = [q.durationMin ? `${duration} >= ${q.durationMin}` : '', q.durationMax ? `${duration} <= ${q.durationMax}` : ''];
  const attributes = [...Object.entries(q.attributes ?? {}).map(([key, value]) => ofTag(key, value, found, failed)), ...(q.values ?? []).map((value) => `has(${quote(value)})`)];
  const given = spell(words(q.q ?? '')) || spanset();
  if (!q.anywhere) return narrow(given, spanset(...operation, ...durations, ...attributes));
  const sets = [given, spanset(...operation), ...attributes.map((c) => spanset(c))].filter((s) => s !== spanset());
  const enclosed = sets.length < 2 || sets.every(conditionsOf) ? sets : sets.map((s) => `(${s})`);
  return narrow(enclosed.join(' && ') || spanset(), spanset(...durations));
}

/** Converts TraceQL that selects spans to the form. What its other fields cannot express stays in q. */
export function formOfTraceQL(spans: string): SearchForm {
  const own = conditionsOf(spans);
  const ofTrace = own?.some((c) => c.startsWith('trace:duration'));
  if (own && !ofTrace) return withConditions({ ...emptyForm, sameSpan: own.length > 1 || spans.includes('duration') }, own);
  const filters = splitAt(words(spans), '|').flatMap((stage) => splitAt(stage, '&&')).map(spell);
  const form = withConditions(emptyForm, filters.flatMap((f) => conditionsOf(f) ?? []));
  // Only the way back shows whether the conditions were grouped as the form groups them.
  const sorted = (text: string): string => splitAt(words(text), '|').map((stage) => splitAt(stage, '&&').map(spell).sort()).join('|');
  return sorted(traceQLOf(form)) === sorted(spans) ? form : { ...emptyForm, q: spans };
}

function traceQLOf(f: SearchForm): string {
  const parsed = parseTags(f.tags);
  if ('error' in parsed) return '';
  return searchTraceQL({ ...f, attributes: parsed.tags, values: parsed.values, durationMin: f.minDuration, durationMax: f.maxDuration, anywhere: !f.sameSpan }, []);
}

/** Puts each condition into the free field from which searchTraceQL would write it, or else into q. */
function withConditions(start: SearchForm, conditions: string[]): SearchForm {
  const form = { ...start };
  const rest: string[] = [];
  for (const condition of conditions) {
    const tokens = words(condition).filter((t) => t.kind !== 'bracket');
    const last = plainValue(tokens.at(-1)?.text ?? '');
    const first = tokens[0]?.text ?? '';
    const key = first === 'status' || first === 'span:outcome' ? 'error' : first === 'kind' ? 'span.kind' : shortField(first);
    const guesses: [field: 'service' | 'operation' | 'minDuration' | 'maxDuration' | 'tags', text: string][] = [
      ['service', last], ['operation', last], ['minDuration', last], ['maxDuration', last],
      ['tags', formatTags({}, [last])], ['tags', formatTags({ [key]: key === 'error' ? String(tokens[1]?.text === '=') : last })],
    ];
    const [field, text] = guesses.find(([f, t]) => traceQLOf({ ...emptyForm, sameSpan: start.sameSpan, [f]: t }) === spanset(condition)) ?? [];
    const joined = field && `${form[field]} ${text}`.trim();
    if (field && joined && (field === 'tags' ? 'tags' in parseTags(joined) : !form[field] && joined === text)) form[field] = joined;
    else rest.push(condition);
  }
  return { ...form, q: rest.length > 0 ? spanset(...rest) : '' };
}

/** Converts one tag. tag() has exactly the semantics of a search tag, and is used where a plain comparison would
 * miss these traces. */
function ofTag(key: string, value: string, found: FoundValue[], failed: string): string {
  const foundIn = (...scopes: string[]): boolean => found.some((f) => scopes.some((s) => f.key === `${s}.${key}`));
  if (key === 'error' && value === 'true') return failed;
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
  if (key === 'error' && value === 'false') return 'status != error';
  return key === 'span.kind' && /^(unspecified|internal|server|client|producer|consumer)$/.test(value) ? `kind = ${value}` : '';
}
