import type { Answer } from './http';
import { getSeries, getTotals, labelText, valueText, type Series, type WireValue } from './span-metrics';
import { sum, type Columns } from '../model/heatmap';
import { quote, spanset } from '../model/traceql';
import { isDuration, isKeyword, narrow } from '../model/traceql-query';

/** The spans that have one value of a field. */
export interface Group {
  /** null: they lack the field. */
  value: string | null;
  /** TraceQL that selects them. */
  condition: string;
  spans: number;
  failed: number;
  /** Nanoseconds. */
  p50: number | null;
  p95: number | null;
  /** Spans by column. */
  line: number[];
}

export interface Groups {
  groups: Group[];
  /** There are values that fewer spans have. */
  more: boolean;
  cut: string;
}

export const mostGroups = 20;

/** Tempo's API has the text "nil" for what a span lacks. */
const lacking = (v: WireValue): boolean => v.stringValue === 'nil' || Object.keys(v).length === 0;

function conditionOf(field: string, v: WireValue): string {
  if (lacking(v)) return `${field} = nil`;
  if (v.arrayValue) return (v.arrayValue.values ?? []).map((e) => conditionOf(field, e)).join(' && ') || `${field} != nil`;
  return `${field} = ${v.stringValue === undefined || isKeyword(field) || isDuration(field) ? valueText(v) : quote(v.stringValue)}`;
}

const valueOf = (s: Series): WireValue => s.labels[0]?.value ?? {};
const total = (list: Series[]): number => sum(list.flatMap((s) => s.values.map((n) => n ?? 0)));

/** The most frequent values of a field. They are found first, so that an ID with a million of them costs no more to show than a region. */
export async function getGroups(spans: string, field: string, c: Columns, signal: AbortSignal): Promise<Answer<Groups>> {
  const top = await getTotals(`${spans} | count_over_time() by (${field}) | topk(${mostGroups + 1})`, c, signal);
  const found = top.value.series.filter((s) => s.values[0]).sort((a, b) => b.values[0]! - a.values[0]!);
  const values = found.slice(0, mostGroups).map(valueOf);
  const more = found.length > mostGroups;
  const theirs = more ? narrow(spans, spanset(values.map((v) => `(${conditionOf(field, v)})`).join(' || '))) : spans;
  const [counts, quantiles] = await Promise.all([
    getSeries(`${theirs} | count_over_time() by (${field}${/^(span:)?status$/.test(field) ? '' : ', status'})`, c, signal),
    getTotals(`${theirs} | quantile_over_time(duration, .5, .95) by (${field})`, c, signal),
  ]);
  const groups = values.map((v): Group => {
    const has = (s: Series): boolean => JSON.stringify(valueOf(s)) === JSON.stringify(v);
    const own = counts.value.series.filter(has);
    const quantile = (p: string): number | null => {
      const seconds = quantiles.value.series.find((s) => has(s) && labelText(s.labels.slice(1), 'p') === p)?.values[0] ?? null;
      return seconds === null ? null : seconds * 1e9;
    };
    return {
      value: lacking(v) ? null : valueText(v), condition: conditionOf(field, v), p50: quantile('0.5'), p95: quantile('0.95'),
      spans: total(own), failed: total(own.filter((s) => labelText(s.labels, 'status') === 'error')),
      line: Array.from({ length: c.count }, (_, i) => sum(own.map((s) => s.values[i] ?? 0))),
    };
  });
  const all = [top, counts, quantiles];
  return { value: { groups, more, cut: all.find((a) => a.value.cut)?.value.cut ?? '' }, incomplete: all.find((a) => a.incomplete)?.incomplete ?? null };
}
