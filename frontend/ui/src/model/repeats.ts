// Finds repeated siblings by the rule of analysis/outline, so that the page and the terminal fold alike.
import { ending } from './otlp';
import { withAncestors } from './rows';
import { childrenOf, durationOf, httpStatus, nameOf, type Trace } from './trace';

const minRepeats = 5;
const maxOutliers = 5;

/** An outlier takes twice the median of its siblings, and so many nanoseconds more. */
const tolerance = 1e6;

/** Siblings for which one of them stands. total is the sum of their durations. */
export interface Group {
  count: number;
  total: number;
  begin: number;
  end: number;
}

export interface Repeats {
  /** By the span that stands for the group. */
  groups: Map<number, Group>;
  /** That span, for each other one of a group. */
  foldedInto: Map<number, number>;
  /** For each outlier, the median of its siblings. */
  outliers: Map<number, number>;
}

/** Drops numbers, and long words that have a digit. It keeps v2 and S3. */
function withoutIDs(text: string): string {
  if (!/\d/.test(text)) return text;
  return `${text.split(/[^\p{L}\d]+/u).filter((word) => /\D/.test(word) && (word.length < 4 || !/\d/.test(word)))} #`;
}

/** What a span does, and how it ends. */
function ownShape(t: Trace, i: number): string {
  const s = t.spans[i];
  const thrown = s.events?.map((e) => e.attributes?.find((a) => a.key === 'exception.type')?.value?.stringValue).join('');
  return [t.service[i], s.kind, withoutIDs(nameOf(t, i)), t.error[i], s[ending]?.code, withoutIDs(s.status?.message ?? ''), httpStatus(s), thrown].join('\n');
}

export function findRepeats(t: Trace): Repeats {
  const repeats: Repeats = { groups: new Map(), foldedInto: new Map(), outliers: new Map() };
  const numbers = new Map<string, number>();
  const shape = new Int32Array(t.count);
  // The extent of a span includes the work that goes on after it, as a consumer's does after its producer.
  const over = t.end.slice();
  const extent = (i: number): number => over[i] - t.begin[i];

  /** Folds siblings, and returns their shapes. The order and the number of siblings do not count. */
  const foldAll = (siblings: Iterable<number>): string => {
    const byShape = new Map<number, number[]>();
    for (const i of siblings) {
      if (!byShape.has(shape[i])) byShape.set(shape[i], []);
      byShape.get(shape[i])?.push(i);
    }
    for (const alike of byShape.values()) if (alike.length >= minRepeats) fold(t, alike, extent, repeats);
    return [...byShape.keys()].sort().join();
  };
  for (let i = t.count - 1; i >= 0; i--) {
    const key = `${ownShape(t, i)}\n${t.children[i] ? foldAll(childrenOf(t, i)) : ''}`;
    shape[i] = numbers.get(key) ?? numbers.size;
    numbers.set(key, shape[i]);
    if (t.parent[i] >= 0) over[t.parent[i]] = Math.max(over[t.parent[i]], over[i]);
  }
  foldAll(t.roots);
  return repeats;
}

function fold(t: Trace, alike: number[], extent: (i: number) => number, { groups, foldedInto, outliers }: Repeats): void {
  const longest = [...alike].sort((a, b) => extent(b) - extent(a));
  const median = extent(longest[longest.length >> 1]);
  const isUsual = (i: number): boolean => extent(i) <= 2 * median + tolerance;
  for (const i of longest.slice(0, maxOutliers)) if (!isUsual(i)) outliers.set(i, median);
  const rest = alike.filter((i) => !outliers.has(i));
  const example = rest.find(isUsual) ?? rest[0];
  const group = { count: rest.length, total: 0, begin: t.begin[rest[0]], end: 0 };
  for (const i of rest) {
    group.total += durationOf(t, i);
    group.end = Math.max(group.end, t.end[i]);
    if (i !== example) foldedInto.set(i, example);
  }
  groups.set(example, group);
}

/** Reports whether all spans of a group have rows. unfolded is "all", or the IDs of the spans that stand for groups. */
export const isUnfolded = (t: Trace, unfolded: string, example: number): boolean => unfolded === 'all' || unfolded.includes(t.spans[example].spanId);

/** Folds or unfolds a group. To keep the URL short, only the last 100 stay unfolded. */
export function toggleGroup(t: Trace, { groups }: Repeats, unfolded: string, example: number): string {
  const others = [...groups.keys()].filter((i) => i !== example && isUnfolded(t, unfolded, i));
  return (isUnfolded(t, unfolded, example) ? others : [...others, example]).slice(-100).map((i) => t.spans[i].spanId).join('.');
}

/** Returns a test for the repeats that have no row. The wanted spans and their ancestors always have one. */
export function hiddenRepeats(t: Trace, { foldedInto }: Repeats, unfolded: string, wanted: number[]): (i: number) => boolean {
  const kept = withAncestors(t, wanted);
  return (i) => {
    const example = foldedInto.get(i);
    return example !== undefined && !kept[i] && !isUnfolded(t, unfolded, example);
  };
}
