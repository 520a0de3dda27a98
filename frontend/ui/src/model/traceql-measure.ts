// The metrics queries that a user can pick without typing: a measure of some spans, with an optional grouping.
import { failedBeforeOutcomes, failedCondition, isOverruledFailure, spanset } from './traceql';
import { addedConditions, narrow, queryParts } from './traceql-query';
import { spell, splitAt, words } from './traceql-tokens';

/** The measures by their keys. call is the metrics function, in which $ stands for the measured field. */
export const measures = {
  count: { title: 'Number of spans', call: 'count_over_time()' },
  rate: { title: 'Spans per second', call: 'rate()' },
  errors: { title: 'Error ratio', call: 'rate()' },
  p50: { title: 'p50', call: 'quantile_over_time($, 0.5)' },
  p95: { title: 'p95', call: 'quantile_over_time($, 0.95)' },
  p99: { title: 'p99', call: 'quantile_over_time($, 0.99)' },
  mean: { title: 'Mean', call: 'avg_over_time($)' },
  max: { title: 'Maximum', call: 'max_over_time($)' },
  sum: { title: 'Sum', call: 'sum_over_time($)' },
  distinct: { title: 'Distinct values', call: 'count_distinct_over_time($)' },
};

export type MeasureKey = keyof typeof measures;

export const measureKeys = Object.keys(measures) as MeasureKey[];

export const takesField = (key: MeasureKey): boolean => measures[key].call.includes('$');

/** The field that a measure takes if none is chosen. */
export const defaultField = (key: MeasureKey): string => (key === 'distinct' ? 'trace:id' : 'duration');

export interface Measured {
  spans: string;
  measure: MeasureKey;
  /** The measured field. See defaultField. */
  field?: string;
  /** The fields to group by, separated by commas. */
  by?: string;
  /** The condition for errors. The default is the status. */
  failed?: string;
  /** Such as "with (extrapolate=true)". */
  hints?: string;
}

export function measureQuery({ spans, measure, field, by, failed = failedCondition(false), hints }: Measured): string {
  const tail = measures[measure].call.replace('$', () => field || defaultField(measure)) + (by ? ` by (${by})` : '');
  const query = measure === 'errors' ? `(${narrow(spans, spanset(failed))} | ${tail}) / (${spans} | ${tail})` : `${spans} | ${tail}`;
  return hints ? `${query} ${hints}` : query;
}

/** Adds the hint that weighs sampled spans to a query, unless it already says whether to. */
export function withWeights(query: string): string {
  const tokens = words(query);
  const hints = splitAt(tokens, 'with')[1] ?? [];
  if (hints.some((t) => t.text === 'extrapolate')) return query;
  return hints.length > 0 ? `${spell(tokens.slice(0, -1))}, extrapolate=true)` : `${spell(tokens)} with (extrapolate=true)`;
}

/** Makes queries comparable that differ only in spaces, comments, or in .5 and 0.5. */
const normal = (query: string): string => words(query).map((t) => (t.kind === 'number' ? t.text.replace(/^\./, '0.') : t.text)).join(' ');

/** Reads a query that measureQuery could have written. It returns undefined for any other. */
export function readMeasure(query: string): Measured | undefined {
  const all = words(query);
  const [body] = splitAt(all, 'with');
  const [dividend, divisor] = splitAt(body, '/');
  const { spans, tail } = queryParts(spell(divisor?.slice(1, -1) ?? body));
  const [call, by = []] = splitAt(words(tail), 'by');
  const common = { spans, field: call.find((t) => t.kind === 'field')?.text, by: spell(by.slice(1, by.findIndex((t) => t.text === ')'))), hints: spell(all.slice(body.length)) };
  const added = spans && divisor ? addedConditions(spans, queryParts(spell(dividend.slice(1, -1))).spans) : '';
  const otherRatios = [failedCondition(true), failedBeforeOutcomes, ...(isOverruledFailure(added) ? [added] : [])].map((failed): Measured => ({ ...common, measure: 'errors', failed }));
  const candidates: Measured[] = [...measureKeys.map((measure) => ({ ...common, measure })), ...otherRatios];
  return spans ? candidates.find((m) => normal(measureQuery(m)) === normal(query)) : undefined;
}
