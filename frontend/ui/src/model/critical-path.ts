import { childrenOf, type Trace } from './trace';

/** The chain of work that determines the trace's duration. The trace gets shorter only if one of these intervals
 * does. */
export interface CriticalPath {
  /** For each span on the path, its intervals in order, as from, to, from, to… */
  stretches: Map<number, number[]>;
  /** Each span's time on the critical path. */
  time: Float64Array;
  total: number;
}

interface Frame {
  span: number;
  /** Where the span begins, or its parent if that is later. */
  begin: number;
  /** The cursor. The path after this time is already known. */
  now: number;
  /** The children that started before the frame's end, sorted by end time, latest first. */
  children: number[];
  next: number;
}

/** A call still counts as preceding the next one if they overlap by at most this fraction of its duration. Clocks
 * are coarse, and spans often end after the next has started. */
const overlap = 0.25;

/** Computes the critical path by walking backwards from the end of each root. At any time, a span was last waiting
 * for the child that ended most recently. Between children, the span itself was busy. A child that outlives its
 * parent counts only up to the parent's end. Multiple roots are treated as children of one virtual span. */
export function criticalPath(t: Trace): CriticalPath {
  const path: CriticalPath = { stretches: new Map(), time: new Float64Array(t.count), total: 0 };
  const add = (span: number, from: number, to: number): void => {
    if (to <= from || span < 0) return;
    const list = path.stretches.get(span);
    if (list) list.push(to, from); // backwards; reversed below
    else path.stretches.set(span, [to, from]);
    path.time[span] += to - from;
    path.total += to - from;
  };
  const enter = (span: number, begin: number, limit: number): Frame => {
    const children = [...(span < 0 ? t.roots : childrenOf(t, span))].filter((c) => t.begin[c] < limit);
    children.sort((a, b) => t.end[b] - t.end[a] || t.begin[a] - t.begin[b]);
    return { span, begin, now: limit, children, next: 0 };
  };

  const stack = [enter(-1, 0, t.duration)];
  while (stack.length > 0) {
    const f = stack[stack.length - 1];
    // At first, any child that runs past the end is clipped to it. Later, a child that runs far past the cursor is
    // skipped, because it ran in parallel with work that is already on the path.
    const fresh = f.next === 0;
    let child = -1;
    while (f.next < f.children.length && child < 0) {
      const c = f.children[f.next++];
      if ((fresh || t.end[c] - f.now <= overlap * (t.end[c] - t.begin[c])) && t.begin[c] < f.now && t.end[c] > f.begin) child = c;
    }
    if (child < 0) {
      add(f.span, f.begin, f.now);
      stack.pop();
      continue;
    }
    const end = Math.min(t.end[child], f.now);
    add(f.span, end, f.now);
    f.now = Math.max(f.begin, t.begin[child]);
    stack.push(enter(child, f.now, end));
  }
  for (const list of path.stretches.values()) list.reverse();
  return path;
}
