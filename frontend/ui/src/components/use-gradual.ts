import { useEffect, useState } from 'preact/hooks';

/** The beginning of a list, which grows by step items a frame until it is whole,
 * so that no task is long. It begins anew when key changes. Give it elements that
 * were made once (useMemo): those are not rendered again. */
export function useGradual<T>(items: T[], step: number, key: unknown = items): T[] {
  const [drawn, setDrawn] = useState({ key, count: step });
  const count = drawn.key === key ? drawn.count : step;
  useEffect(() => {
    if (count < items.length) setDrawn({ key, count: count + step });
  }, [key, count, items.length]);
  return count < items.length ? items.slice(0, count) : items;
}
