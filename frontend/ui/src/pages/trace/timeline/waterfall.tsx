import type { ComponentChild, RefObject } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { isUnfolded } from '../../../model/repeats';
import { rowOf } from '../../../model/rows';
import { labelRoom, ticks } from '../../../model/ticks';
import type { Analysis } from '../analysis';
import { Row, rowHeight } from './row';
import { Ruler } from './ruler';
import type { Window } from './window';

/** Rows beyond each edge of what is seen, so that scrolling shows no gaps. */
const overscan = 5;

/** Height of the ruler, which stays at the top. */
const rulerHeight = 26;

interface Props {
  analysis: Analysis;
  rows: Int32Array;
  folded: Uint8Array;
  repeats: string;
  selected: number;
  open: boolean;
  marked: Uint8Array | null;
  window: Window;
  nameWidth: number;
  /** Size of the scrolling part. */
  width: number;
  height: number;
  scroller: RefObject<HTMLDivElement | null>;
  /** The span to show at the top initially, or -1. The callback below reports when the top span changes. */
  top: number;
  onTop: (span: number) => void;
  /** The rows may still change. */
  busy: boolean;
  /** The content of the corner above the names. */
  corner: ComponentChild;
  onWindow: (w: Window) => void;
  onToggle: (span: number) => void;
  onRepeats: (span: number) => void;
  onSelect: (span: number, open: boolean) => void;
}

/** The virtualized span list. Only the visible rows are in the DOM. */
export function Waterfall(p: Props) {
  const { analysis, rows, window: w, selected } = p;
  const { t } = analysis;
  const [top, setTop] = useState(0);
  const visible = Math.ceil(p.height / rowHeight);
  const first = Math.max(0, Math.min(Math.floor(top / rowHeight), rows.length - visible) - overscan);
  const last = visible > 0 ? Math.min(rows.length, first + visible + 2 * overscan) : first;
  const pixels = Math.max(0, p.width - p.nameWidth - timePadding);
  // Indentation must leave room for the names, above all in a narrow column.
  const indent = Math.min(12, (p.nameWidth * (p.nameWidth < 300 ? 0.15 : 0.55)) / Math.max(1, t.levels));
  const marks = useMemo(() => ticks(w.from, w.to, Math.max(2, Math.floor(pixels / labelRoom(w.from, w.to)))), [w, pixels]);

  // While only the scroll position changes, rows keep their identity, so Preact skips them.
  const made = useMemo(() => new Map<number, ComponentChild>(), [analysis, rows, p.folded, selected, p.marked, w, pixels, indent]);
  const shown: ComponentChild[] = [];
  for (let row = first; row < last; row++) {
    const span = rows[row];
    let el = made.get(span);
    if (!el) {
      el = (
        <Row key={span} analysis={analysis} span={span} row={row} window={w} pixels={pixels} indent={indent}
          folded={p.folded[span] === 1} unfolded={isUnfolded(t, p.repeats, span)} selected={span === selected} match={p.marked && p.marked[span] === 1} />
      );
      made.set(span, el);
    }
    shown.push(el);
  }
  if (made.size > 2000) made.clear();

  const active = rowOf(rows, selected);
  const placed = useKeepInSight(p.scroller, rows, selected, visible, p.top, p.busy);
  const scrolled = (): void => {
    const y = p.scroller.current?.scrollTop ?? 0;
    setTop(y);
    const row = Math.ceil((y - 1) / rowHeight);
    if (placed()) p.onTop(row > 0 ? (rows[row] ?? -1) : -1);
  };
  // After a resize or fold the browser may have moved the content itself.
  useEffect(scrolled, [rows, p.height]);

  const click = (e: MouseEvent): void => {
    const target = e.target as Element;
    const row = target.closest<HTMLElement>('[data-span]');
    if (!row || !window.getSelection()?.isCollapsed) return;
    const span = Number(row.dataset.span);
    if (target.closest('.toggle')) p.onToggle(span);
    else if (target.closest('.repeats')) p.onRepeats(span);
    else p.onSelect(span, !(p.open && span === selected));
  };
  return (
    <div ref={p.scroller} class="waterfall" role="treegrid" tabIndex={0} data-rest aria-label="Spans" aria-rowcount={rows.length + 1}
      aria-activedescendant={active >= first && active < last ? `span-${rows[active]}` : undefined}
      style={{ '--name': `${p.nameWidth}px`, '--step': `${indent}px` }}
      onScroll={scrolled}>
      <Ruler window={w} duration={t.duration} marks={marks} corner={p.corner} onWindow={p.onWindow} />
      <div class="rows" role="rowgroup" style={{ height: `${rows.length * rowHeight}px` }} onClick={click}>
        <div class="grid-lines" aria-hidden="true">
          {marks.at.map((at) => <i key={at} style={{ left: `${((at - w.from) / (w.to - w.from)) * 100}%` }} />)}
        </div>
        {shown}
      </div>
    </div>
  );
}

/** Room at the right of the time column. */
export const timePadding = 16;

/** Scrolls to the selected span when it changes and is not visible. Initially, once the rows are known, it scrolls
 * to top if that is a span. Returns whether the initial position has been set. */
function useKeepInSight(scroller: RefObject<HTMLDivElement | null>, rows: Int32Array, selected: number, visible: number, top: number, busy: boolean): () => boolean {
  const last = useRef(-1);
  useLayoutEffect(() => {
    const el = scroller.current;
    if (!el || visible <= 0 || last.current === selected) return;
    const initial = last.current < 0;
    if (initial && top >= 0 && busy) return;
    last.current = selected;
    if (initial && top >= 0) {
      el.scrollTop = rowOf(rows, top) * rowHeight;
      return;
    }
    const y = rowOf(rows, selected) * rowHeight;
    if (initial && y + 2 * rowHeight + rulerHeight <= visible * rowHeight) return; // measuring the element would force a layout here
    const room = el.clientHeight - rulerHeight;
    const above = y < el.scrollTop;
    const below = y + rowHeight > el.scrollTop + room;
    if (!above && !below) return;
    const near = Math.abs(y - el.scrollTop) < 2 * room && !initial;
    // For a nearby span, scroll as little as possible. For a distant span, also show the rows around it.
    el.scrollTop = near ? (above ? y : y + rowHeight - room) : y - room / 3;
  });
  return () => last.current >= 0;
}
