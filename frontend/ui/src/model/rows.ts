import type { Trace } from './trace';

/** Returns the spans that have a row, which are those without a collapsed ancestor and outside hidden subtrees. */
export function visibleSpans(t: Trace, folded: Uint8Array, isHidden?: (i: number) => boolean): Int32Array {
  const rows = new Int32Array(t.count);
  let n = 0;
  for (let i = 0; i < t.count;) {
    const hidden = isHidden?.(i);
    if (!hidden) rows[n++] = i;
    i += hidden || folded[i] ? t.size[i] : 1;
  }
  return rows.subarray(0, n);
}

/** Collapses every parent span at depth levels-1, so that this many levels are shown. 0 shows all levels. */
export function foldBelow(t: Trace, levels: number): Uint8Array {
  const folded = new Uint8Array(t.count);
  if (levels > 0) for (let i = 0; i < t.count; i++) if (t.depth[i] >= levels - 1 && t.children[i] > 0) folded[i] = 1;
  return folded;
}

/** Returns the row of a span, or of the collapsed ancestor that hides it. */
export function rowOf(rows: Int32Array, span: number): number {
  let lo = 0;
  let hi = rows.length - 1;
  while (lo < hi) {
    const mid = (lo + hi + 1) >> 1;
    if (rows[mid] <= span) lo = mid;
    else hi = mid - 1;
  }
  return lo;
}

/** Marks some spans and their ancestors with 1. */
export function withAncestors(t: Trace, spans: number[]): Uint8Array {
  const marked = new Uint8Array(t.count);
  for (const span of spans) for (let i = span; i >= 0 && !marked[i]; i = t.parent[i]) marked[i] = 1;
  return marked;
}

/** Returns the rows of a filtered tree: the matching spans and their ancestors. */
export function matchingRows(t: Trace, found: number[]): Int32Array {
  const keep = withAncestors(t, found);
  return Int32Array.from({ length: t.count }, (_, i) => i).filter((i) => keep[i] === 1);
}

/** Expands the ancestors that hide a span. Returns the same array if the span is already visible. */
export function reveal(t: Trace, folded: Uint8Array, span: number): Uint8Array {
  let next = folded;
  for (let i = t.parent[span]; i >= 0; i = t.parent[i]) {
    if (!folded[i]) continue;
    if (next === folded) next = folded.slice();
    next[i] = 0;
  }
  return next;
}
