import { clockRange } from '../model/figures';
import type { Counted } from '../model/time-range';

/** Names the time that the numbers nearby cover, which can be longer than the chosen range. */
export function CountedTime({ of }: { of: Counted }) {
  return <span class="quiet counted-time" title="Clew counts whole minutes here, and whole hours for a day or more.">{clockRange(of.start, of.end)}</span>;
}
