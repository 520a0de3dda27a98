import { highest, linePath } from '../model/line-path';

interface Props {
  values: readonly (number | null)[];
  /** The previous period, drawn behind in grey. */
  before?: readonly (number | null)[];
  tone?: 'bad' | 'minor' | 'accent' | 'quiet';
  /** The accessible name. Without one, the sparkline is decorative. */
  label?: string;
  /** The positions of deployments, from 0 to 1. */
  marks?: readonly number[];
  /** The minimum for the top of the scale, so that small values look small. */
  least?: number;
}

const width = 100;
const height = 20;

/** A small line chart whose scale starts at 0. */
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
