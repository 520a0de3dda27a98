import { useEffect, useState } from 'preact/hooks';

/** How many of so many rows to draw now: a screenful first, and more with each
 * frame, so that a long table never holds the page up. */
export function useGrowing(total: number, each = 24): number {
  const [shown, setShown] = useState(each);
  useEffect(() => {
    if (shown >= total) return undefined;
    const timer = setTimeout(() => setShown(shown + each), 16);
    return () => clearTimeout(timer);
  }, [shown, total]);
  return Math.min(shown, total);
}
