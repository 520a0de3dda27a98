import { useLayoutEffect, useRef, useState } from 'preact/hooks';

/** A list that takes the place of the one before by step items a frame, so that no task
 * is long. It is a new one when key changes. Give it elements that were made once
 * (useMemo): those are not rendered again. Old and new ones must not share keys. */
export function useGradual<T>(items: T[], step: number, key: unknown = items): T[] {
  const [drawn, setDrawn] = useState({ key, count: step });
  const count = drawn.key === key ? drawn.count : step;
  // Not useEffect: on a slow machine that does not wait for the frame, which would then lay out several steps.
  useLayoutEffect(() => {
    if (count >= items.length && drawn.key === key) return undefined;
    let timer = 0;
    const frame = requestAnimationFrame(() => { timer = window.setTimeout(() => setDrawn({ key, count: count + step })); });
    return () => { cancelAnimationFrame(frame); clearTimeout(timer); };
  }, [key, count, items.length]);
  const shown = useRef<T[]>([]);
  shown.current = count < items.length ? [...items.slice(0, count), ...shown.current.slice(count, items.length)] : items;
  return shown.current;
}
