import { useMemo } from 'preact/hooks';
import { clamp, frame, type Layout } from './heat-layout';
import { deployedWords, type Deployment } from '../../api/versions';
import { drawnTime } from '../../model/columns';
import { clockTime } from '../../model/figures';
import { formatDuration } from '../../model/format';
import { sum, type Heat } from '../../model/heatmap';
import { timeAxis } from '../../model/scale';

const shades = 10;

/** A lower error ratio is shown only in the failure lane, because it would colour every busy cell. */
const leastFailed = 0.04;

const path = (x: number, y: number, width: number, height: number): string => `M${x} ${y}h${width}v${height}h${-width}z`;

/** Returns one SVG path per shade, so that thousands of cells need only twenty elements. */
function paths(heat: Heat, layout: Layout): { spans: string[]; failed: string[]; lane: string } {
  const fullest = Math.max(...heat.spans.flat());
  const gap = (layout.right - frame.left) / heat.columns.count >= 6 ? 1 : 0;
  const columns = heat.spans[0].map((_, i) => layout.rect({ left: i, right: i, bottom: 0, top: 0 })).map((r) => ({ x: r.x, width: r.width - gap }));
  const rows = heat.spans.map((_, i) => layout.rect({ left: 0, right: 0, bottom: i, top: i })).map((r) => ({ y: r.y, height: r.height - 1 }));
  const spans = new Array<string>(shades).fill('');
  const failed = new Array<string>(shades).fill('');
  heat.spans.forEach((cells, row) => cells.forEach((n, column) => {
    if (n === 0) return;
    const { x, width } = columns[column];
    const { y, height } = rows[row];
    // A square-root scale keeps a few slow spans visible beside many fast ones.
    const shade = Math.min(Math.floor(Math.sqrt(n / fullest) * shades), shades - 1);
    const share = heat.failed[row][column] / n;
    const red = share < leastFailed ? 0 : Math.max(Math.round(share * height), 1);
    spans[shade] += path(x, y, width, height - red);
    if (red > 0) failed[shade] += path(x, y + height - red, width, red);
  }));
  const failures = heat.failed[0].map((_, column) => sum(heat.failed.map((row) => row[column])));
  const most = Math.max(...failures);
  const lane = failures.map((n, column) => {
    const { x, width } = columns[column];
    const height = Math.ceil((n / most) * frame.lane);
    return n > 0 ? path(x, frame.bottom + 6 + frame.lane - height, width, height) : '';
  });
  return { spans, failed, lane: lane.join('') };
}

/** The static layer of the heatmap: axes, cells, failures and deployments. It does not change when the pointer
 * moves. */
export function HeatPicture({ heat, layout, marks }: { heat: Heat; layout: Layout; marks: Deployment[] }) {
  const { from, to } = drawnTime(heat.columns);
  const { spans, failed, lane } = useMemo(() => paths(heat, layout), [layout]);
  const base = frame.bottom + 6 + frame.lane;
  const durations = Array.from({ length: 17 }, (_, i) => 10 ** (i + 3)).flatMap((ns) => (heat.spans.length <= 10 ? [ns, 3 * ns] : [ns]))
    .filter((ns) => ns >= heat.bounds[0] && ns <= heat.bounds.at(-1)!);
  const times = timeAxis([from, to], Math.max((layout.right - frame.left) / 70, 2)).ticks.filter((t) => t.value >= from && layout.x(t.value) < layout.right - 16);
  const oneService = marks.every((m) => m.service === marks[0].service);
  let free = Infinity; // the right limit for the next version label; the newest versions get space first
  return (
    <>
      {durations.map((ns) => (
        <g key={ns}>
          <path class="heat-grid" d={`M${frame.left - 3} ${layout.y(ns) - 0.5}H${layout.right}`} />
          <text x={frame.left - 7} y={layout.y(ns) + 3} text-anchor="end">{formatDuration(ns)}</text>
        </g>
      ))}
      {spans.map((d, i) => <path key={i} class="heat-spans" d={d} fill-opacity={0.16 + (0.84 * i) / (shades - 1)} />)}
      {failed.map((d, i) => <path key={i} class="heat-failed" d={d} fill-opacity={0.6 + (0.4 * i) / (shades - 1)} />)}
      <path class="heat-failed" d={lane} />
      <text x={frame.left - 7} y={base - 3} text-anchor="end">failed</text>
      <path class="heat-axis" d={`M${frame.left} ${base + 0.5}H${layout.right}${times.map((t) => `M${layout.x(t.value) + 0.5} ${base}v4`).join('')}`} />
      {times.map((t) => <text key={t.value} x={layout.x(t.value)} y={base + 16} text-anchor="middle">{t.label}</text>)}
      {marks.filter((m) => m.at > from && m.at <= to).toReversed().map((m) => {
        const x = layout.x(m.at) + 0.5;
        const words = (oneService ? deployedWords(m) : `${m.service} ${deployedWords(m)}`).slice(0, 32);
        const half = words.length * 3.3;
        const middle = clamp(x, half, layout.right - half);
        const fits = middle + half <= free;
        if (fits) free = middle - half - 6;
        return (
          <g class="heat-mark" key={`${m.service} ${deployedWords(m)} ${m.at}`}>
            <title>{`${m.service} ${deployedWords(m)} since ${clockTime(m.at)}`}</title>
            <path d={`M${x} ${frame.top - 4}V${base}`} />
            {fits && <text x={middle} y={12} text-anchor="middle">{words}</text>}
          </g>
        );
      })}
    </>
  );
}
