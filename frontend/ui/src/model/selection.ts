import { edgeOf } from './columns';
import { parseDuration } from './durations';
import { clockTime } from './figures';
import { formatDuration } from './format';
import type { Box, Heat } from './heatmap';
import { failedCondition, isOverruledFailure, spanset } from './traceql';
import { conditionsOf, readComparison } from './traceql-query';

/** The spans to compare with the other matching spans. A heatmap box is a selection by duration and time. */
export interface Selection {
  spanset: string;
  /** Bounds on the start time, in milliseconds. null means unbounded. */
  from: number | null;
  to: number | null;
}

export const failedSpans = (condition: string): Selection => ({ spanset: spanset(condition), from: null, to: null });

export const slowerThan = (ns: number): Selection => ({ spanset: spanset(`duration > ${ns}ns`), from: null, to: null });

/** Converts a box to a selection. A side that touches the edge of the heatmap is unbounded. */
export function selectionOf(h: Heat, b: Box): Selection {
  return {
    spanset: spanset(b.bottom > 0 ? `duration > ${h.bounds[b.bottom]}ns` : '', b.top < h.spans.length - 1 ? `duration <= ${h.bounds[b.top + 1]}ns` : ''),
    from: b.left > 0 ? edgeOf(h.columns, b.left) : null,
    to: b.right < h.columns.count - 1 ? edgeOf(h.columns, b.right + 1) : null,
  };
}

/** Returns a selection's duration bounds in nanoseconds, and its other conditions. */
export function durationsOf(s: Selection): { above: number | null; upTo: number | null; others: string[] } {
  const found = { above: null as number | null, upTo: null as number | null, others: [] as string[] };
  for (const condition of conditionsOf(s.spanset) ?? [s.spanset]) {
    const c = readComparison(condition);
    const ns = c && /^(span:)?duration$/.test(c.field) ? parseDuration(c.value) : null;
    if (ns !== null && c!.operator.startsWith('>')) found.above = Math.max(ns, found.above ?? 0);
    else if (ns !== null && c!.operator.startsWith('<')) found.upTo = Math.min(ns, found.upTo ?? Infinity);
    else found.others.push(condition);
  }
  return found;
}

function between(low: string | null, high: string | null, onlyLow: string, onlyHigh: string): string {
  if (low && high) return `${low} to ${high}`;
  return low ? `${onlyLow} ${low}` : high ? `${onlyHigh} ${high}` : '';
}

/** "slower than 268 ms, since 14:31". */
export function selectionWords(s: Selection): string {
  const { above, upTo, others } = durationsOf(s);
  const [slow, fast] = [above, upTo].map((ns) => (ns === null ? null : formatDuration(ns)));
  const [from, to] = [s.from, s.to].map((ms) => (ms === null ? null : clockTime(ms, true)));
  const named = isOverruledFailure(others.join(' && ')) ? ['failed'] : others.map((c) => (c === failedCondition(false) || c === failedCondition(true) ? 'failed' : c));
  const parts = [...named, between(slow, fast, 'slower than', 'up to'), between(from, to, 'since', 'until')];
  return parts.filter(Boolean).join(', ') || 'all';
}
