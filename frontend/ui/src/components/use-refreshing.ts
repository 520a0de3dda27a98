import { useEffect } from 'preact/hooks';
import { refresh } from '../state/range';

/** Refreshes the time range at an interval while the tab is visible. 0 disables it. */
export function useRefreshing(every: number): void {
  useEffect(() => {
    if (every === 0) return undefined;
    const timer = setInterval(() => document.hidden || refresh(), every);
    return () => clearInterval(timer);
  }, [every]);
}
