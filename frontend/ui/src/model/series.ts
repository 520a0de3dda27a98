// The series of a TraceQL metrics query: their names, their statistics and their order.
import { lengthOf, type Columns } from './columns';
import { sum } from './heatmap';
import { quote } from './traceql';
import { splitAt, words } from './traceql-tokens';

export interface WireValue {
  stringValue?: string;
  intValue?: string;
  doubleValue?: number | string;
  boolValue?: boolean;
  arrayValue?: { values?: WireValue[] };
}

export interface Label {
  key: string;
  value: WireValue;
}

export interface Series {
  labels: Label[];
  /** One value per column, or null if there is none. An instant query has a single value. */
  values: (number | null)[];
}

export const valueText = (v: WireValue): string =>
  v.arrayValue ? `[${(v.arrayValue.values ?? []).map(valueText).join(', ')}]` : String(v.stringValue ?? v.intValue ?? v.doubleValue ?? v.boolValue ?? '');

/** Writes a value so that its type shows. */
function typedText(v: WireValue): string {
  if (v.arrayValue) return `[${(v.arrayValue.values ?? []).map(typedText).join(', ')}]`;
  if (v.stringValue !== undefined) return quote(v.stringValue);
  return Number.isInteger(v.doubleValue) ? Number(v.doubleValue).toFixed(1) : valueText(v);
}

/** Returns the text of a value. It shows the type if another of the values reads the same, as 200 and "200" do. */
export function textAmong(v: WireValue, all: WireValue[]): string {
  const text = valueText(v);
  return all.some((other) => valueText(other) === text && typedText(other) !== typedText(v)) ? typedText(v) : text;
}

export const keyOf = (s: Series): string => JSON.stringify(s.labels);

/** Joins the series of queries for adjacent columns. first is the column of a part's first value. */
export function joinSeries(parts: { first: number; series: Series[] }[], columns: number): Series[] {
  const joined = new Map<string, Series>();
  for (const { first, series } of parts) {
    const seen = new Set<string>();
    for (const s of series) {
      // The spans without a field and those with the text "nil" have the same labels.
      const key = seen.has(keyOf(s)) ? `${keyOf(s)} again` : keyOf(s);
      seen.add(key);
      const whole = joined.get(key) ?? { labels: s.labels, values: new Array<number | null>(columns).fill(null) };
      whole.values.splice(first, s.values.length, ...s.values);
      joined.set(key, whole);
    }
  }
  return [...joined.values()];
}

/** Returns the metrics functions of a query, each with the first token of its arguments. */
export function callsOf(query: string): { name: string; argument: string }[] {
  const tokens = words(query);
  return tokens.flatMap((t, i) => (t.kind === 'word' && /^(rate|compare)$|_over_time$/.test(t.text) ? [{ name: t.text, argument: tokens[i + 2]?.text ?? '' }] : []));
}

/** Reports whether a query has the value 0 where a group has no spans. A stage such as topk() leaves gaps instead. */
export function hasZeros(query: string): boolean {
  const calls = callsOf(query);
  const [body] = splitAt(words(query), 'with');
  const last = splitAt(body, '|').at(-1) ?? [];
  return calls.length === 1 && /^(rate|count|histogram)/.test(calls[0].name) && last[0]?.text === calls[0].name && !last.some((t) => t.kind === 'operator');
}

/** Gives groups the ratio 0 where they have spans. A query for some columns lacks a group that has no errors in them. */
export function withZeroRatios(ratios: Series[], spans: Series[]): Series[] {
  const byKey = new Map(spans.map((s) => [keyOf(s), s.values]));
  return ratios.map((s) => {
    const counts = byKey.get(keyOf(s));
    return { ...s, values: s.values.map((v, column) => v ?? (counts?.[column] ? 0 : null)) };
  });
}

/** An amount grows with the length of its column, and a rate is an amount per second. A level, such as a maximum, a
 * percentile or a ratio, cannot be added up. */
export type Quantity = 'amount' | 'rate' | 'level';

export function quantityOf(query: string): Quantity {
  const calls = callsOf(query);
  if (calls.length !== 1) return 'level';
  if (calls[0].name === 'rate') return 'rate';
  return /^(count|sum|histogram|compare)/.test(calls[0].name) ? 'amount' : 'level';
}

export interface Statistics {
  lowest: number;
  mean: number;
  highest: number;
  /** What the series is ranked by: the total of an amount or a rate, and the peak of a level. */
  size: number;
}

/** Returns the values to draw. A rate in a short column is that of the column together with its neighbour, because one
 * span in a few milliseconds is no peak. */
function steadied(values: Series['values'], c: Columns, quantity: Quantity): Series['values'] {
  if (quantity !== 'rate' || c.count < 2) return values;
  return values.map((value, column) => {
    const next = column === 0 ? 1 : column - 1;
    const [own, other] = [lengthOf(c, column), lengthOf(c, next)];
    return value === null || own === 1 ? value : (value * own + (values[next] ?? 0) * other) / (own + other);
  });
}

/** Returns the statistics of a series that has a value. A short column is no drop, and weighs less in a mean. */
export function statisticsOf(values: Series['values'], c: Columns, quantity: Quantity): Statistics {
  const points = values.flatMap((value, column) => (value === null ? [] : [{ value, length: quantity === 'level' ? 1 : lengthOf(c, column) }]));
  const whole = points.filter((p) => p.length === 1);
  const amounts = points.map((p) => (quantity === 'rate' ? p.value * p.length : p.value));
  const drawn = steadied(values, c, quantity).filter((value) => value !== null);
  const [lowest, highest] = [Math.min(...(whole.length > 0 ? whole.map((p) => p.value) : drawn)), Math.max(...drawn)];
  const mean = sum(amounts) / sum(points.map((p) => p.length));
  const sizes = amounts.map(Math.abs);
  // A sum has no value without spans, so its only one may be that of a short column.
  return { lowest, mean: quantity === 'amount' ? Math.min(mean, highest) : mean, highest, size: quantity === 'level' ? Math.max(...sizes) : sum(sizes) };
}

/** Returns the series that have a value, the largest first. totals has the values for the whole range, if the columns
 * cannot tell them. */
export function ranked(series: Series[], c: Columns, quantity: Quantity, totals: Series[] = []): (Series & Statistics & { total?: number })[] {
  const byKey = new Map(totals.map((s) => [keyOf(s), s.values[0] ?? undefined]));
  return series.filter((s) => s.values.some((v) => v !== null))
    .map((s) => ({ ...s, values: steadied(s.values, c, quantity), ...statisticsOf(s.values, c, quantity), total: byKey.get(keyOf(s)) }))
    .sort((a, b) => (b.total ?? 0) - (a.total ?? 0) || b.size - a.size || b.mean - a.mean);
}
