import type { Answer } from './http';
import { getByFailure, getTotals, labelText, lacksOf } from './span-metrics';
import { weighted, type Counting } from './totals';
import type { Columns } from '../model/columns';
import { sum } from '../model/heatmap';
import { textAmong, valueText, type Series, type WireValue } from '../model/series';
import { quote, spanset } from '../model/traceql';
import { isDuration, isKeyword, narrow } from '../model/traceql-query';

/** The spans that have one value of a field. */
export interface Group {
  /** null for spans that lack the field. */
  value: string | null;
  /** TraceQL that selects them. */
  condition: string;
  spans: number;
  failed: number;
  /** Seconds. */
  p50: number | null;
  p95: number | null;
  /** The span count per column. */
  line: number[];
}

export interface Groups {
  groups: Group[];
  /** The time that was counted. */
  columns: Columns;
  /** True if less frequent values were omitted. */
  more: boolean;
  cut: string;
}

export const mostGroups = 20;

/** v is undefined for spans that lack the field. */
function conditionOf(field: string, v: WireValue | undefined): string {
  if (!v) return `${field} = nil`;
  if (v.arrayValue) return (v.arrayValue.values ?? []).map((e) => conditionOf(field, e)).join(' && ') || `${field} != nil`;
  return `${field} = ${v.stringValue === undefined || isKeyword(field) || isDuration(field) ? valueText(v) : quote(v.stringValue)}`;
}

// When grouping by one field, the Tempo API labels spans that lack the field with the text "nil". When grouping by
// two, it omits the label, which is the only way to distinguish them from spans whose value is "nil".
const nil: WireValue = { stringValue: 'nil' };

const same = (a: WireValue | undefined, b: WireValue | undefined): boolean => JSON.stringify(a) === JSON.stringify(b);
const total = (list: Series[]): number => Math.round(sum(list.flatMap((s) => s.values.map((n) => n ?? 0))));

/** Fetches the groups for a field's most frequent values. It finds those values first, so that a high-cardinality
 * ID costs no more to show than a region. */
export async function getGroups(spans: string, field: string, c: Columns, counting: Counting, signal: AbortSignal): Promise<Answer<Groups>> {
  const top = await getTotals(weighted(`${spans} | count_over_time() by (${field}) | topk(${mostGroups + 1})`, counting), c, signal);
  const found = top.value.series.filter((s) => s.values[0]).map((s) => s.labels[0].value);
  const values = [...found.filter((v) => !same(v, nil)), ...(found.some((v) => same(v, nil)) ? [nil, undefined] : [])];
  const more = found.length > mostGroups;
  const theirs = more ? narrow(spans, spanset(values.map((v) => `(${conditionOf(field, v)})`).join(' || '))) : spans;
  const [counts, quantiles] = await Promise.all([
    getByFailure(theirs, 'count_over_time()', [field], c, counting, signal),
    getTotals(weighted(`${theirs} | quantile_over_time(duration, .5, .95) by (${field})`, counting), c, signal),
  ]);
  const groups = values.map((v): Group => {
    const isOwn = (s: Series): boolean => same(!counts.value.hasMoreLabels || s.labels.length > 1 ? s.labels[0].value : undefined, v);
    const own = counts.value.series.filter(isOwn);
    const quantile = (p: string): number | null => {
      const fitting = quantiles.value.series.filter((s) => same(s.labels[0].value, v ?? nil) && labelText(s.labels.slice(1), 'p') === p);
      return fitting.length === 1 ? fitting[0].values[0] : null;
    };
    return {
      value: v ? textAmong(v, found) : null, condition: conditionOf(field, v), p50: quantile('0.5'), p95: quantile('0.95'),
      spans: total(own), failed: total(own.filter((s) => s.failed)),
      line: Array.from({ length: c.count }, (_, i) => sum(own.map((s) => s.values[i] ?? 0))),
    };
  }).filter((g) => g.spans > 0).sort((a, b) => b.spans - a.spans).slice(0, mostGroups);
  const { cut, incomplete } = lacksOf([top, counts, quantiles]);
  return { value: { groups, columns: c, more, cut }, incomplete };
}
