import { useEffect } from 'preact/hooks';
import { refresh } from '../../state/range';

const pause = 2000;

/** Refreshes the time range repeatedly in live mode. It waits for pending responses, so a slow query runs less
 * often, and it pauses while the tab is hidden. */
export function useLive(live: boolean, busy: boolean): void {
  useEffect(() => {
    if (!live || busy) return undefined;
    const timer = setInterval(() => document.hidden || refresh(), pause);
    return () => clearInterval(timer);
  }, [live, busy]);
}
