import type { RefObject } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';

/** How many of so many rows to draw: a few at a time, while the element behind
 * them, which gets the reference, is near the window. A long table costs what is seen of it. */
export function useRowsInSight(total: number, each = 8): [number, RefObject<HTMLDivElement>] {
  const [shown, setShown] = useState(each);
  const end = useRef<HTMLDivElement>(null!);
  useEffect(() => {
    if (shown >= total) return undefined;
    const observer = new IntersectionObserver((seen) => seen.some((s) => s.isIntersecting) && setShown(shown + each), { rootMargin: '600px' });
    observer.observe(end.current);
    return () => observer.disconnect();
  }, [shown, total]);
  return [Math.min(shown, total), end];
}
