import { useEffect, useState } from 'preact/hooks';
import { present } from '../../model/clock';

/** Returns the current time in milliseconds and updates it at an interval, for showing relative times. */
export function useNow(every: number): number {
  const [now, setNow] = useState(present);
  useEffect(() => {
    const timer = setInterval(() => setNow(present()), every);
    return () => clearInterval(timer);
  }, [every]);
  return now;
}
