import { rangeHref } from '../../state/range';
import { fixedRange } from '../../model/time-range';
import { spanset } from '../../model/traceql';
import { narrow } from '../../model/traceql-query';
import type { Scene } from './scene';

/** Links to the breakdown of the matching spans, or of those in the selection. */
export function BreakdownLink({ scene: { selection, parts, range } }: { scene: Scene }) {
  const q = (selection ? narrow(parts.spans, selection.spanset) : parts.spans) || spanset();
  const time = selection?.from || selection?.to ? fixedRange(selection.from ?? range.from, selection.to ?? range.to) : range;
  return <a title="Where the time of these spans goes" href={rangeHref('/breakdown', { q }, time)}>Breakdown</a>;
}
