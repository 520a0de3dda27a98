import { useEffect } from 'preact/hooks';
import { refresh } from '../app/range';

/** Moves the time range on to now at an interval, while the tab is in sight. 0: never. */
export function useRefreshing(every: number): void {
  useEffect(() => {
    if (every === 0) return undefined;
    const timer = setInterval(() => document.hidden || refresh(), every);
    return () => clearInterval(timer);
  }, [every]);
}
