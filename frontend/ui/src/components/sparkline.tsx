import { highest, linePath } from '../model/line-path';

interface Props {
  values: readonly (number | null)[];
  /** The time before, drawn behind in grey. */
  before?: readonly (number | null)[];
  tone?: 'bad' | 'accent' | 'quiet';
  /** What it shows, for those who do not see it; without one it is decoration. */
  label?: string;
  /** Where versions arrived, from 0 to 1. */
  marks?: readonly number[];
  /** The top is at least this, so that what is small looks small. */
  least?: number;
}

const width = 100;
const height = 20;

/** A small line over time, from 0 up. */
export function Sparkline({ values, before, tone = 'quiet', label, marks = [], least = 0 }: Props) {
  const top = Math.max(highest(values, before), least);
  return (
    <svg class={`sparkline ${tone}`} viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none"
      role={label ? 'img' : undefined} aria-label={label} aria-hidden={label ? undefined : true}>
      {before && <path class="before" d={linePath(before, top, width, height)} />}
      {marks.length > 0 && <path class="arrival" d={marks.map((m) => `M${(m * width).toFixed(1)} -1V${height + 1}`).join('')} />}
      <path d={linePath(values, top, width, height)} />
    </svg>
  );
}
