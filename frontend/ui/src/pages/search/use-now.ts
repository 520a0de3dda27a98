import { useEffect, useState } from 'preact/hooks';

/** Returns the current time in milliseconds and updates it at an interval, for showing relative times. */
export function useNow(every: number): number {
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), every);
    return () => clearInterval(timer);
  }, [every]);
  return now;
}
