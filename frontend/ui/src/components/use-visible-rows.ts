import type { RefObject } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';

/** Returns how many rows to render, and a ref for a sentinel element after them. Rows are added a few at a time
 * while the sentinel is near the viewport, so a long table costs only what is visible. */
export function useVisibleRows(total: number, each = 8): [number, RefObject<HTMLDivElement>] {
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
