// Fetches field names and values for autocomplete from the Tempo API.
import { getJSON, type Answer } from './http';
import { currentEnvironment } from '../state/router';
import { rangeParams } from '../model/time-range';
import { attribute, quote, spanset } from '../model/traceql';
import { isDuration, isKeyword, narrow } from '../model/traceql-query';
import { kinds, statuses } from '../model/traceql-tokens';

type Time = { from: number; to: number };

const first = ['resource.service.name', 'name', 'span:operation', 'status', 'duration', 'kind'];
const last = [
  'statusMessage', 'rootServiceName', 'rootName', 'traceDuration', 'event:name', 'event:timeSinceStart', 'instrumentation:name', 'instrumentation:version',
  'trace:id', 'span:id', 'span:parentID', 'span:childCount', 'span:environment', 'span:class', 'span:outcome', 'span:code',
  'link:traceID', 'link:spanID',
];

/** The fields that every span has. */
export const intrinsicFields = [...first, ...last];

export const mostValues = 500;

// Caches requests, because each keystroke usually repeats the previous one.
const asked = new Map<string, Promise<unknown>>();

/** Fetches a list, which over a long range comes from a sample. */
async function getList<T>(route: string, params: Record<string, string>): Promise<Answer<T>> {
  const a = await getJSON<T & { completeness?: { truncated?: string } }>(route, { ...params, sample: 'true', completeness: 'true' });
  const truncated = a.value.completeness?.truncated;
  return truncated ? { ...a, incomplete: { planned: 0, failed: 0, replaying: false, ...a.incomplete, truncated } } : a;
}

function once<T>(route: string, params: Record<string, string>): Promise<Answer<T>> {
  const key = JSON.stringify([currentEnvironment(), route, params]);
  if (!asked.has(key)) {
    if (asked.size >= 50) asked.delete(asked.keys().next().value!);
    const answer = getList<T>(route, params);
    asked.set(key, answer);
    answer.then(() => setTimeout(() => asked.delete(key), 30_000), () => asked.delete(key));
  }
  return asked.get(key) as Promise<Answer<T>>;
}

const among = (spans: string, time: Time): Record<string, string> => ({ ...rangeParams(time), ...(spans === spanset() ? {} : { q: spans }) });

/** Returns the fields of the given spans in TraceQL syntax, most used first. */
export async function getFields(spans: string, time: Time): Promise<Answer<string[]>> {
  const { value: { scopes = [] }, incomplete } = await once<{ scopes?: { name: string; tags?: string[] }[] }>('tempo/api/v2/search/tags', { ...among(spans, time), limit: '2000' });
  const attributes = scopes.filter((s) => s.name !== 'intrinsic').flatMap((s) => (s.tags ?? []).map((name) => attribute(s.name, name)));
  return { value: [...new Set([...first, ...attributes, ...last])], incomplete };
}

/** Returns a field's values in the given spans, in TraceQL syntax. If there are very many, returns only values that
 * contain the typed text. */
export async function getValues(field: string, spans: string, time: Time, typed = ''): Promise<Answer<string[]>> {
  if (isDuration(field)) return { value: typed ? [] : ['100ms', '500ms', '1s', '5s'], incomplete: null };
  if (isKeyword(field)) return { value: field.endsWith('status') ? statuses : kinds, incomplete: null };
  const route = `tempo/api/v2/search/tag/${encodeURIComponent(field)}/values`;
  const { value: { tagValues = [] }, incomplete } = await once<{ tagValues?: { type: string; value?: string }[] }>(route, { ...among(spans, time), limit: String(mostValues) });
  if (typed && tagValues.length >= mostValues && tagValues.some((v) => v.type === 'string')) {
    const holding = `(?i).*${typed.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&')}.*`;
    return getValues(field, narrow(spans, spanset(`${field} =~ ${quote(holding)}`)), time);
  }
  return { value: tagValues.map((v) => (v.type === 'string' ? quote(v.value ?? '') : v.value ?? '')), incomplete };
}
