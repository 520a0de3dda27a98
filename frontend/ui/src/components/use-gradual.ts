import { useEffect, useRef, useState } from 'preact/hooks';

/** A list that takes the place of the one before by step items a frame, so that no task
 * is long. It is a new one when key changes. Give it elements that were made once
 * (useMemo): those are not rendered again. Old and new ones must not share keys. */
export function useGradual<T>(items: T[], step: number, key: unknown = items): T[] {
  const [drawn, setDrawn] = useState({ key, count: step });
  const count = drawn.key === key ? drawn.count : step;
  useEffect(() => {
    if (count < items.length) setDrawn({ key, count: count + step });
    else if (drawn.key !== key) setDrawn({ key, count });
  }, [key, count, items.length]);
  const shown = useRef<T[]>([]);
  shown.current = count < items.length ? [...items.slice(0, count), ...shown.current.slice(count, items.length)] : items;
  return shown.current;
}
