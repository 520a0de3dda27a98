/** What is drawn next on the way from before to items: step more of them. Each of the others is stood in for
 * by the one that had its key, or else its place, so that nothing jumps. It is items itself once all are there. */
export function withMore<T extends { key?: unknown }>(before: T[], items: T[], step: number): T[] {
  const drawn = new Set(before);
  const later = new Set(items.filter((item) => !drawn.has(item)).slice(step));
  if (later.size === 0) return items;
  const byKey = new Map(before.filter((old) => old.key != null).map((old) => [old.key, old]));
  const keys = new Set(items.map((item) => item.key));
  const kept = new Set(items);
  const free = (old: T | undefined): old is T => old !== undefined && !kept.has(old) && (old.key == null || !keys.has(old.key));
  return items.flatMap((item, i) => (later.has(item) ? byKey.get(item.key) ?? (free(before[i]) ? before[i] : []) : item));
}
