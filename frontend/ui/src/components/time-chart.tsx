import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { deployedWords, type Deployment } from '../api/versions';
import { setRange } from '../state/range';
import { useTheme } from '../state/theme';
import { clockTime } from '../model/figures';
import { isolatedPoints } from '../model/line-path';
import { fixedRange } from '../model/time-range';
import { AlertLink } from './alert-link';
import { useSize } from './use-size';

export interface ChartLine {
  name: string;
  /** One for each point. */
  values: readonly (number | null)[];
  /** A CSS colour, also "var(--accent)". */
  color: string;
  dashed?: boolean;
  filled?: boolean;
  /** Its values are no estimates, whatever the format says. */
  isExact?: boolean;
}

interface Props {
  /** The accessible name. */
  label: string;
  /** The time of the first point, and the step between points, in milliseconds. */
  start: number;
  step: number;
  lines: readonly ChartLine[];
  /** It may mark a value as an estimate, which the axis leaves out. */
  format: (value: number) => string;
  marks?: readonly Deployment[];
  height?: number;
  /** Hides the legend. */
  bare?: boolean;
  /** The URL of the editor for an alert on this chart, from alertHref. */
  alert?: string;
  /** Whether each point is in a highlighted period. */
  shaded?: readonly boolean[];
  /** The colour of shaded steps. The default is red. */
  shade?: string;
  /** For a chart that does not show the page's time range: dragging does nothing. */
  still?: boolean;
}

const unmarked = (text: string): string => text.replace('≈', '');

/** A time series chart. The pointer or the arrow keys select a point, and dragging sets the page's time range. */
export function TimeChart({ label, start, step, lines: given, format, marks = [], height = 150, bare, alert, shaded, shade, still }: Props) {
  // Two services may have one colour.
  const lines = given.map((l, i) => ({ ...l, dashed: l.dashed || given.slice(0, i).some((o) => o.color === l.color) }));
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const { width } = useSize(box);
  const theme = useTheme();
  const [at, setAt] = useState<number | null>(null);
  const count = Math.max(0, ...lines.map((l) => l.values.length));
  // Callers create new line objects on every render, so compare by value.
  const drawn = JSON.stringify([start, step, lines, marks, shaded, shade]);

  useEffect(() => {
    if (width === 0) return undefined;
    // Each chart is drawn in its own task, because several in one task would block the page.
    const timer = setTimeout(() => {
      if (!box.current) return; // already unmounted; effect cleanup runs only after the next frame
      const times = Array.from({ length: count }, (_, i) => start + i * step);
      plot.current = new uPlot(options(box.current, { width, height, step, lines, format, marks, shaded, shade, still, onPoint: setAt }), [times, ...lines.map((l) => [...l.values])], box.current);
    });
    return () => {
      clearTimeout(timer);
      plot.current?.destroy();
      plot.current = null;
    };
  }, [drawn, width, height, theme]);

  const onKeyDown = (e: KeyboardEvent) => {
    const to = ({ ArrowLeft: (at ?? count) - 1, ArrowRight: (at ?? -1) + 1, Home: 0, End: count - 1 } as Record<string, number>)[e.key];
    if (to === undefined || !plot.current) return;
    e.preventDefault();
    plot.current.setCursor({ left: plot.current.valToPos(start + Math.max(0, Math.min(count - 1, to)) * step, 'x'), top: 0 });
  };
  const value = (l: ChartLine): string => {
    const v = at === null ? undefined : l.values[at];
    if (v === undefined) return '';
    if (v === null) return '–';
    return l.isExact ? unmarked(format(v)) : format(v);
  };
  const marked = marks.map((m) => `${m.service} ${deployedWords(m)} deployed at ${clockTime(m.at)}`);
  return (
    <figure class={`time-chart ${bare ? 'bare' : ''}`}>
      <div ref={box} class="plot" style={{ height: `${height}px` }} role="img" aria-label={[label, ...marked.slice(-5)].join('. ')} tabIndex={0}
        onKeyDown={onKeyDown} onBlur={() => plot.current?.setCursor({ left: -10, top: -10 })} />
      <figcaption aria-live="polite" hidden={bare && at === null}>
        {lines.map((l) => (
          <span key={l.name}>
            <i class={l.dashed ? 'dashed' : ''} style={{ borderColor: l.color }} /><bdi>{l.name}</bdi> <b>{value(l)}</b>
          </span>
        ))}
        {at !== null && <time>{clockTime(start + at * step)}</time>}
      </figcaption>
      {alert && <AlertLink to={alert} what={label} />}
    </figure>
  );
}

interface Drawing extends Pick<Props, 'step' | 'lines' | 'format' | 'shaded' | 'shade' | 'still'> {
  width: number;
  height: number;
  marks: readonly Deployment[];
  onPoint: (index: number | null) => void;
}

function options(el: HTMLElement, d: Drawing): uPlot.Options {
  // A canvas cannot use CSS variables.
  const style = getComputedStyle(el);
  const color = (c: string): string => c.replace(/var\((--[\w-]+)\)/, (_, name: string) => style.getPropertyValue(name).trim());
  const axis: uPlot.Axis = { stroke: color('var(--ink-3)'), font: `11px ${style.fontFamily}`, ticks: { show: false }, gap: 3 };
  return {
    width: d.width, height: d.height, ms: 1, padding: [d.marks.length > 0 ? 16 : 8, 12, 0, 0], legend: { show: false },
    cursor: { y: false, drag: { x: !d.still, y: false, setScale: false }, points: { size: 6 } },
    scales: { y: { range: (_u, low, high) => [Math.min(low ?? 0, 0), high > 0 ? high * 1.05 : 1] } },
    axes: [
      { ...axis, size: 22, gap: 6, space: 80, grid: { show: false }, values: (u, at) => at.map((t) => timeLabel(u, t, d)) },
      { ...axis, size: (_u, labels) => Math.max(46, ...(labels ?? []).map((l) => textWidth(l) + 8)), space: 28,
        grid: { stroke: color('var(--grid)'), width: 1 }, values: (_u, at) => at.map((v) => (v === 0 ? '0' : unmarked(d.format(v)))) },
    ],
    series: [{}, ...d.lines.map((l): uPlot.Series => ({
      stroke: color(l.color), width: l.dashed ? 1 : 1.5, dash: l.dashed ? [3, 3] : undefined, spanGaps: false,
      fill: l.filled ? `color-mix(in srgb, ${color(l.color)} 14%, transparent)` : undefined,
      points: { show: false, filter: isolatedPoints(l.values), size: l.dashed ? 2 : 4, fill: color(l.color) },
    }))],
    hooks: {
      setCursor: [(u) => d.onPoint(u.cursor.idx ?? null)],
      setSelect: [(u) => {
        const [from, to] = [u.select.left, u.select.left + u.select.width].map((x) => u.posToVal(x, 'x'));
        if (u.select.width > 4) setRange(fixedRange(Math.floor(from / d.step) * d.step, Math.ceil(to / d.step) * d.step));
      }],
      drawAxes: [(u) => drawShade(u, d.shaded ?? [], d.step, color(d.shade ?? 'var(--error)'))],
      draw: [(u) => drawMarks(u, d.marks, color('var(--accent)'), style.fontFamily)],
    },
  };
}

/** The most pixels that the label of an axis takes. */
const textWidth = (label: string): number => label.length * 6.5;

/** Returns the label of a time, or none if the chart's edge would cut it. */
function timeLabel(u: uPlot, at: number, d: Drawing): string {
  const label = clockTime(at, d.step < 60e3);
  const middle = u.valToPos(at, 'x', true) / uPlot.pxRatio;
  return middle + textWidth(label) / 2 > d.width ? '' : label;
}

function drawShade(u: uPlot, shaded: readonly boolean[], step: number, color: string): void {
  const { ctx, bbox } = u;
  const x = (at: number): number => Math.min(Math.round(u.valToPos(at, 'x', true)), bbox.left + bbox.width);
  ctx.save();
  Object.assign(ctx, { fillStyle: color, globalAlpha: 0.18 });
  ctx.beginPath(); // one path, so that overlapping rectangles are not darker
  shaded.forEach((is, i) => is && ctx.rect(x(u.data[0][i]), bbox.top, Math.max(x(u.data[0][i] + step) - x(u.data[0][i]), 2), bbox.height));
  ctx.fill();
  ctx.restore();
}

/** Draws a line for each deployment, newest first, with the version name where it fits. */
function drawMarks(u: uPlot, marks: readonly Deployment[], color: string, font: string): void {
  const { ctx, bbox } = u;
  const px = uPlot.pxRatio;
  const several = new Set(marks.map((m) => m.service)).size > 1;
  let free = bbox.left + bbox.width + 12 * px;
  ctx.save();
  Object.assign(ctx, { strokeStyle: color, fillStyle: color, lineWidth: px, font: `${10 * px}px ${font}`, textAlign: 'right', textBaseline: 'bottom' });
  ctx.setLineDash([2 * px, 2 * px]);
  for (const m of marks.toReversed()) {
    const x = Math.round(u.valToPos(m.at, 'x', true));
    if (x < bbox.left || x > bbox.left + bbox.width) continue;
    ctx.beginPath();
    ctx.moveTo(x, bbox.top - 2 * px);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    const text = (several ? `${m.service} ${deployedWords(m)}` : deployedWords(m)).slice(0, 32);
    const length = ctx.measureText(text).width;
    const right = Math.min(Math.max(x + length / 2, length), free);
    if (right < x || right < length) continue;
    ctx.fillText(text, right, bbox.top - 3 * px);
    free = right - length - 6 * px;
  }
  ctx.restore();
}
