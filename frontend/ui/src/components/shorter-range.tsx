import { lookbackWords } from '../model/durations';
import { newestPart } from '../model/time-range';
import { hrefWithRange, useRange } from '../state/range';

/** A link to this page with the shorter time range that the server offers. It renders nothing without one. */
export function ShorterRange({ length }: { length?: string }) {
  const part = newestPart(useRange(), length ?? '');
  if (!length || !part) return null;
  return <> <a href={hrefWithRange(part)}>Show the {lookbackWords(part.lookback || length)}{part.lookback ? '' : ' of it'}</a></>;
}
