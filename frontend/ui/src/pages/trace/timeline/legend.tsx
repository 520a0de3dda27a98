import type { ComponentChildren } from 'preact';
import { groupDigits, plural } from '../../../model/format';

interface Props {
  rows: number;
  spans: number;
  filtered: boolean;
  zoomed: boolean;
  onWhole: () => void;
  children: ComponentChildren;
}

/** What the bars mean, and what is not shown. */
export function Legend({ rows, spans, filtered, zoomed, onWhole, children }: Props) {
  return (
    <footer class="legend">
      <span>
        {rows === spans ? plural(spans, 'span') : `${groupDigits(rows)} of ${plural(spans, 'span')} shown`}
        {filtered && ': matches and their ancestors'}
      </span>
      {children}
      {zoomed && <button type="button" class="text-link" onClick={onWhole}>Reset zoom</button>}
      <span class="legend-key"><i class="key own" />self time</span>
      <span class="legend-key"><i class="key busy" />time in children</span>
      <span class="legend-key"><i class="key path" />critical path</span>
    </footer>
  );
}
