/** Returns the next list to render in the transition from before to items, with `step` more new items. Each
 * remaining item is represented by the old item with the same key, or else the same index, so that the layout does
 * not jump. Returns items itself when the transition is complete. */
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
