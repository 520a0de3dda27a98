// TraceQL metrics queries through the Tempo API.
import { getJSON, type Answer } from './http';
import { failuresIn, weighted, type Counting } from './totals';
import { instantParams, partsOf, type Columns, type Part } from '../model/columns';
import { heatOf, sum, type Bucket, type Heat } from '../model/heatmap';
import { joinSeries, valueText, type Label, type Series } from '../model/series';
import { spanset } from '../model/traceql';
import { narrow } from '../model/traceql-query';

interface Wire {
  series?: { labels?: Label[]; value?: number | string; samples?: { timestampMs?: string; value?: number | string }[] }[];
  status?: string;
  message?: string;
}

export interface Metrics {
  series: Series[];
  /** Why a limit truncated the result. Empty if it is not truncated. */
  cut: string;
  /** Why counts of distinct values are not exact. */
  inexact?: string;
}

export const labelText = (labels: Label[], key: string): string => valueText(labels.find((l) => l.key === key)?.value ?? {});

/** Protobuf JSON omits 0, and encodes NaN and infinities as strings. */
const finite = (v: number | string = 0): number | null => (typeof v === 'number' ? v : null);

function limitsOf(a: Answer<Wire>): Omit<Metrics, 'series'> {
  const [cut, inexact] = (a.value.message ?? 'a limit was reached').split(/(?:^|; )inexact distinct counts: /);
  return { cut: a.value.status === 'PARTIAL' && !a.incomplete ? cut : '', inexact };
}

async function getInstant(q: string, { start, end }: { start: string; end: string }, signal: AbortSignal): Promise<Answer<Metrics>> {
  const a = await getJSON<Wire>('tempo/api/metrics/query', { q, start, end }, signal);
  return { ...a, value: { series: (a.value.series ?? []).map((s) => ({ labels: s.labels ?? [], values: [finite(s.value)] })), ...limitsOf(a) } };
}

/** Runs a range query. A point covers the step that ends at its timestamp. */
async function getSteps(q: string, { start, end, count }: Part, step: number, signal: AbortSignal): Promise<Answer<Metrics>> {
  const a = await getJSON<Wire>('tempo/api/metrics/query_range', { q, start, end, step: `${step / 1000}s`, exemplars: '0' }, signal);
  const first = Date.parse(start);
  const series = (a.value.series ?? []).map((s) => {
    const values = new Array<number | null>(count).fill(null);
    for (const p of s.samples ?? []) values[(Number(p.timestampMs ?? 0) - first) / step] = finite(p.value);
    return { labels: s.labels ?? [], values };
  });
  return { ...a, value: { series, ...limitsOf(a) } };
}

/** Returns one value per column. A count may be null instead of 0. */
export async function getSeries(q: string, c: Columns, signal: AbortSignal): Promise<Answer<Metrics>> {
  const parts = partsOf(c);
  const answers = await Promise.all(parts.map((part) => (part.count === 1 ? getInstant(q, part, signal) : getSteps(q, part, c.step, signal))));
  const series = joinSeries(parts.map(({ first }, i) => ({ first, series: answers[i].value.series })), c.count);
  const { cut, incomplete } = lacksOf(answers);
  return { value: { series, cut, inexact: answers.find((a) => a.value.inexact)?.value.inexact }, incomplete };
}

/** Returns one value for the whole range. */
export const getTotals = (q: string, range: { from: number; to: number }, signal: AbortSignal): Promise<Answer<Metrics>> => getInstant(q, instantParams(range), signal);

/** Merges what several responses lack. That one is an estimate must not hide that another is incomplete. */
export function lacksOf(all: Answer<Metrics>[]): { cut: string; incomplete: Answer<Metrics>['incomplete'] } {
  const lacks = all.flatMap((a) => a.incomplete ?? []);
  return { cut: all.find((a) => a.value.cut)?.value.cut ?? '', incomplete: lacks.find((l) => l.estimated !== 'only') ?? lacks[0] ?? null };
}

export interface ByFailure extends Metrics {
  series: (Series & { failed: boolean })[];
  /** Whether the series have a last label beside those that were asked for. */
  hasMoreLabels: boolean;
}

/** Applies a metrics function that counts, and keeps the failed spans in series of their own. */
export async function getByFailure(spans: string, call: string, by: string[], c: Columns, how: Counting, signal: AbortSignal): Promise<Answer<ByFailure>> {
  const [key, value] = how.byOutcome ? ['span:outcome', 'failed'] : ['status', 'error'];
  const hasMoreLabels = !by.some((field) => field === key || field === `span:${key}`);
  const fields = hasMoreLabels ? [...by, key] : by;
  const parts = how.overruled ? [how.overruled, `!(${how.overruled})`].map((condition) => narrow(spans, spanset(condition))) : [spans];
  const answers = await Promise.all(parts.map((part) => getSeries(weighted(`${part} | ${call} by (${fields.join(', ')})`, how), c, signal)));
  const series = answers.flatMap((a, part) => a.value.series.map((s) => ({ ...s, failed: how.overruled ? part === 0 : labelText(s.labels, key) === value })));
  const { cut, incomplete } = lacksOf(answers);
  return { value: { series, hasMoreLabels, cut }, incomplete };
}

export interface HeatAnswer {
  heat: Heat;
  cut: string;
  /** The number of stored spans, if weights have changed the counts. */
  estimatedFrom?: number;
  /** The condition for the spans that it counts as failed. */
  failures: string;
}

export async function getHeat(spans: string, c: Columns, counting: Promise<Counting>, signal: AbortSignal): Promise<Answer<HeatAnswer>> {
  const how = await counting;
  const histograms = (sampled: boolean) => getByFailure(spans, 'histogram_over_time(duration)', [], c, { ...how, sampled }, signal);
  const [stored, estimate] = await Promise.all([histograms(false), how.sampled === false ? null : histograms(true)]);
  const bucketsOf = (a: Answer<ByFailure>): Bucket[] => a.value.series.map((s) => ({
    upTo: Number(labelText(s.labels, '__bucket')), failed: s.failed, counts: s.values.map((n) => n ?? 0),
  }));
  const heat = heatOf(c, bucketsOf(estimate ?? stored));
  const storedSpans = sum(bucketsOf(stored).map((b) => sum(b.counts)));
  const { cut, incomplete } = lacksOf([stored, estimate ?? stored]);
  return { value: { heat, cut, estimatedFrom: heat.total > storedSpans ? storedSpans : undefined, failures: failuresIn(how) }, incomplete };
}
