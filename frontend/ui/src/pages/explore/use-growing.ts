import { useEffect, useState } from 'preact/hooks';

/** How many of some items to show now: a few more after each frame, so that a long list never holds the page up. */
export function useGrowing(count: number, atOnce: number): number {
  const [shown, setShown] = useState(0);
  const now = Math.min(count, shown + atOnce);
  useEffect(() => {
    if (now < count) setShown(now);
    else if (shown > count) setShown(count);
  }, [now, count]);
  return now;
}
