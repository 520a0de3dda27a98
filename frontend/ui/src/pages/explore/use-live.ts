import { useEffect } from 'preact/hooks';
import { refresh } from '../../app/range';

const pause = 2000;

/** Moves now on, again and again. It waits for the answers, so a slow query is asked less often, and for a hidden tab to be shown. */
export function useLive(live: boolean, busy: boolean): void {
  useEffect(() => {
    if (!live || busy) return undefined;
    const timer = setInterval(() => document.hidden || refresh(), pause);
    return () => clearInterval(timer);
  }, [live, busy]);
}
