// Parses a query just enough for Explore to derive other queries from it and to show it as chips. Only the server
// validates it.
import { attribute, quote, spanset } from './traceql';
import { spell, splitAt, words, type Token } from './traceql-tokens';

export const metricsFunctions = [
  'rate', 'count_over_time', 'quantile_over_time', 'histogram_over_time', 'avg_over_time', 'min_over_time', 'max_over_time', 'sum_over_time', 'compare',
  'count_distinct_over_time',
];

export const comparisons = ['=', '!=', '>', '>=', '<', '<=', '=~', '!~'];

export interface QueryParts {
  /** The stages that select spans. Empty if the series are calculated from several queries. */
  spans: string;
  /** The remaining stages, with the leading `|`: a metrics function, an order or hints. */
  tail: string;
  metrics: boolean;
}

const callsMetrics = (tokens: Token[]): boolean => tokens.some((t) => t.kind === 'word' && metricsFunctions.includes(t.text));

export function queryParts(query: string): QueryParts {
  const all = words(query);
  if (all.length === 0) return { spans: '{ }', tail: '', metrics: false };
  const stages = splitAt(splitAt(all, 'with')[0], '|');
  const metrics = callsMetrics(all);
  if (callsMetrics(stages[0])) return { spans: '', tail: spell(all), metrics };
  const last = stages.findIndex((s, i) => i > 0 && (callsMetrics(s) || s[0]?.text === 'order'));
  const selecting = last < 0 ? stages : stages.slice(0, last);
  const count = selecting.flat().length + selecting.length - 1;
  return { spans: spell(all.slice(0, count)), tail: spell(all.slice(count)), metrics };
}

/** Returns the tokens inside the braces, if the tokens are a single pair of braces. */
function inBraces(tokens: Token[]): Token[] | null {
  const inner = tokens.slice(1, -1);
  return tokens[0]?.text === '{' && tokens.at(-1)!.text === '}' && !inner.some((t) => t.text === '{' || t.text === '}') ? inner : null;
}

/** Splits conditions at `&&`. `&&` and `||` have equal precedence, so an expression with `||` stays one condition. */
function conjuncts(tokens: Token[]): string[] {
  if (tokens.length === 0) return [];
  return splitAt(tokens, '||').length > 1 ? [`(${spell(tokens)})`] : splitAt(tokens, '&&').map(spell);
}

/** Returns the conditions of `{ a && b }`, or null if the query is more than one pair of braces. */
export function conditionsOf(spans: string): string[] | null {
  const inner = inBraces(words(spans));
  const list = inner && conjuncts(inner);
  return list && !list.includes('') ? list : null;
}

/** Splits a query into the conditions of its last stage, if that is one pair of braces, and the other stages. */
function splitLast(spans: string): { stages: string[]; conditions: string[] } {
  const stages = splitAt(words(spans), '|').map(spell);
  const conditions = conditionsOf(stages.at(-1)!);
  return conditions ? { stages: stages.slice(0, -1), conditions } : { stages, conditions: [] };
}

/** Narrows a query to the spans that another spanset also selects. */
export function narrow(spans: string, by: string): string {
  const more = conditionsOf(by);
  if (!more) return `${spans} | ${by}`;
  if (more.length === 0) return spans;
  const { stages, conditions } = splitLast(spans);
  return [...stages, spanset(...new Set([...conditions, ...more]))].join(' | ');
}

/** Returns the conditions that narrow() has added to a query. */
export function addedConditions(spans: string, narrowed: string): string {
  const known = splitLast(spans).conditions;
  return splitLast(narrowed).conditions.filter((c) => !known.includes(c)).join(' && ');
}

/** Replaces a query's span selection and keeps its later stages. */
export const withSpans = (parts: QueryParts, spans: string): string => `${spans} ${parts.tail}`.trim();

export interface Comparison {
  field: string;
  operator: string;
  /** In TraceQL syntax, so a string includes its quotes. */
  value: string;
}

/** A condition that compares a field with a value; null for any other. */
export function readComparison(condition: string): Comparison | null {
  const [field, operator, ...value] = words(condition);
  const literal = value.length === 2 && value[0].text === '-' ? value[1] : value.length === 1 ? value[0] : null;
  if (field?.kind !== 'field' || !literal || !comparisons.includes(operator.text)) return null;
  return ['string', 'number', 'constant'].includes(literal.kind) ? { field: field.text, operator: operator.text, value: spell(value) } : null;
}

/** Negates a condition. Unlike !=, the result also matches spans that lack the field, or have a value of another type. */
export function without(condition: string): string {
  const c = readComparison(condition);
  if (c?.operator !== '=') return `!(${condition})`;
  const always = c.value === 'nil' || /^(span:)?(name|kind|status)$|^span:operation$/.test(c.field);
  return always ? `${c.field} != ${c.value}` : `!(${condition})`;
}

/** The inverse of without() for a comparison. Returns null for any other condition. */
export function readWithout(condition: string): Comparison | null {
  const c = readComparison(spell(splitAt(words(condition.replace(/^!/, '')).slice(1, -1), '||')[0]));
  // The second form is in the links and saved queries of release 0.5.0.
  const forms = c ? [`!(${c.field} = ${c.value})`, `(${c.field} != ${c.value} || ${c.field} = nil)`] : [];
  return forms.includes(condition) ? c : null;
}

/** Describes a condition: "service is not cart". Any but a comparison stays as it is. */
export function conditionWords(condition: string): string {
  const not = readWithout(condition);
  const c = not ?? readComparison(condition);
  return c ? `${shortField(c.field)} ${not ? 'is not' : c.operator} ${plainValue(c.value) || '""'}` : condition;
}

/** Converts a typed field name to TraceQL. A name without a scope is a span or resource attribute. */
export function fieldOf(typed: string): string {
  const name = typed.trim();
  const tokens = words(name);
  if (!name || (tokens.length === 1 && tokens[0].kind === 'field')) return name;
  const scoped = /^(span|resource|event|link|instrumentation)\.(.+)/s.exec(name);
  return scoped ? attribute(scoped[1], scoped[2]) : attribute('', name);
}

/** Applies fieldOf to each name of a list. A comma within quotes belongs to its name. */
export const fieldsOf = (typed: string): string => (typed.match(/(?:"(?:\\.|[^"\\])*"|[^,])+/g) ?? []).map(fieldOf).filter(Boolean).join(', ');

/** Returns a field's display name, without the common scope prefix. */
export function shortField(field: string): string {
  const name = field === 'resource.service.name' ? 'service' : field === 'span:operation' ? 'operation' : field.replace(/^(span|resource)?\./, '');
  return /^".+"$/s.test(name) ? plainValue(name) : name;
}

/** The text of a string; any other value as it is. */
export function plainValue(value: string): string {
  if (value.startsWith('`')) return value.slice(1, -1);
  if (!value.startsWith('"')) return value;
  try {
    return JSON.parse(value) as string;
  } catch {
    return value.slice(1, -1); // an escape that only Go has
  }
}

export const isDuration = (field: string): boolean => /(^|:)duration$|^traceDuration$|^event:timeSinceStart$/.test(field);
export const isKeyword = (field: string): boolean => /(^|span:)(status|kind)$/.test(field) && !/^(span|resource)?\./.test(field);

/** Converts a typed value to TraceQL. Anything that is not a number, a keyword or already quoted becomes a string. */
export function valueOf(field: string, operator: string, typed: string): string {
  const text = typed.trim();
  if (isDuration(field)) return text.replace(/\s+/g, '');
  if (isKeyword(field)) return text.toLowerCase();
  if (/^"(?:[^"\\]|\\.)*"$|^`[^`]*`$/.test(text)) return text;
  const onlyText = operator.endsWith('~') || /^(resource\.service\.name|name|statusMessage|root\w+|\w+:\w*(name|id|message|service|version|operation))$/i.test(field);
  return text === 'nil' || (!onlyText && /^(-?\d+(\.\d+)?|true|false)$/.test(text)) ? text : quote(text);
}

/** Prepares a typed query to run. Conditions without any braces are wrapped in them. */
export function tidy(typed: string): string {
  const text = typed.replace(/^\uFEFF/, '').replace(/\r\n?/g, '\n').trim();
  const tokens = words(text);
  return tokens[0]?.kind === 'field' && !tokens.some((t) => ['{', '}', '|'].includes(t.text)) ? `{ ${spell(tokens)} }` : text;
}
