import { useMemo, useRef, useState } from 'preact/hooks';
import { clearSelection } from './address';
import { clamp, frame, layOut } from './heat-layout';
import { HeatPicture } from './heat-picture';
import type { Deployment } from '../../api/versions';
import { announce } from '../../state/announce';
import { edgeOf } from '../../model/columns';
import { clockTime } from '../../model/figures';
import { formatDuration, groupDigits, plural } from '../../model/format';
import { boxBetween, countIn, type Box, type Cell, type Heat } from '../../model/heatmap';
import type { Selection } from '../../model/selection';

interface Props {
  heat: Heat;
  /** In pixels; 0 while it is not known. */
  width: number;
  marks: Deployment[];
  selection: Selection | null;
  onBox: (box: Box) => void;
}

/** The cell under the pointer or keyboard cursor, and the cell where the box started. */
interface Cursor {
  at: Cell;
  anchor: Cell | null;
}

/** "14:30 to 14:31, 67 ms to 134 ms: 12 spans, 2 failed". */
function boxWords(h: Heat, b: Box): string {
  const [from, to] = [b.left, b.right + 1].map((column) => clockTime(edgeOf(h.columns, column), true));
  const failed = countIn(h.failed, b);
  const durations = `${b.bottom === 0 ? 'up' : formatDuration(h.bounds[b.bottom])} to ${formatDuration(h.bounds[b.top + 1])}`;
  return `${from} to ${to}, ${durations}: ${plural(countIn(h.spans, b), 'span')}${failed > 0 ? `, ${groupDigits(failed)} failed` : ''}`;
}

/** Columns and rows that a key moves by. */
const moves: Record<string, [number, number]> = {
  ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, 1], ArrowDown: [0, -1], Home: [-Infinity, 0], End: [Infinity, 0], PageUp: [0, Infinity], PageDown: [0, -Infinity],
};

/** The interactive heatmap. The user draws a box with the mouse, touch or keyboard. */
export function Heatmap({ heat, width, marks, selection, onBox }: Props) {
  const plot = useRef<HTMLDivElement>(null);
  const layout = useMemo(() => layOut(heat, width), [heat, width]);
  const picture = useMemo(() => <HeatPicture heat={heat} layout={layout} marks={marks} />, [layout, marks]);
  const [cursor, setCursor] = useState<Cursor | null>(null);
  const dragging = useRef<Cell | null>(null);

  // The next answer may have fewer cells.
  const inside = (c: Cell): Cell => ({ column: clamp(c.column, 0, heat.columns.count - 1), row: clamp(c.row, 0, heat.spans.length - 1) });
  const boxOf = (c: Cursor): Box => boxBetween(inside(c.anchor ?? c.at), inside(c.at));
  const cellOf = (e: PointerEvent): Cell => {
    const r = plot.current!.getBoundingClientRect();
    return layout.cellAt(e.clientX - r.left, e.clientY - r.top);
  };
  const cancel = (): void => {
    dragging.current = null;
    setCursor(null);
  };
  const onPointerDown = (e: PointerEvent): void => {
    if (e.button !== 0 || !e.isPrimary) return;
    plot.current!.setPointerCapture(e.pointerId);
    dragging.current = cellOf(e);
    setCursor({ at: dragging.current, anchor: dragging.current });
  };
  const onPointerUp = (e: PointerEvent): void => {
    if (!dragging.current) return;
    const box = boxOf({ at: cellOf(e), anchor: dragging.current });
    cancel();
    // A click on an empty cell clears the selection.
    if (box.left < box.right || box.bottom < box.top || countIn(heat.spans, box) > 0) onBox(box);
    else if (selection) clearSelection();
  };
  const onKeyDown = (e: KeyboardEvent): void => {
    if (e.ctrlKey || e.metaKey || e.altKey) return;
    const at = inside(cursor?.at ?? { column: Infinity, row: Infinity });
    const move = moves[e.key];
    if (move) {
      const next = { at: inside({ column: at.column + move[0], row: at.row + move[1] }), anchor: e.shiftKey ? cursor?.anchor ?? at : null };
      setCursor(next);
      announce(boxWords(heat, boxOf(next)));
    } else if (e.key === 'Enter' || e.key === ' ') {
      onBox(boxOf(cursor ?? { at, anchor: null }));
      setCursor({ at, anchor: null });
    } else if (e.key === 'Escape') {
      if (cursor?.anchor) cancel();
      else if (selection) clearSelection();
    } else return;
    e.preventDefault();
  };

  const box = cursor && boxOf(cursor);
  const selected = selection && !cursor?.anchor && layout.rectOf(selection);
  return (
    <div class="heat">
      <div class="heat-plot" ref={plot} role="application" tabIndex={0} aria-label="Heatmap of time and duration" aria-describedby="heat-keys"
        onPointerDown={onPointerDown} onPointerMove={(e) => setCursor({ at: cellOf(e), anchor: dragging.current })} onPointerUp={onPointerUp}
        onPointerCancel={cancel} onPointerLeave={() => dragging.current || setCursor(null)} onKeyDown={onKeyDown} onBlur={cancel}
        onFocus={() => dragging.current || setCursor({ at: inside({ column: Infinity, row: Infinity }), anchor: null })}>
        <svg width={width} height={frame.height} aria-hidden="true">
          {width > 0 && picture}
          {selected && <rect class="heat-box" {...selected} />}
          {box && <rect class={cursor.anchor ? 'heat-box' : 'heat-cursor'} {...layout.rect(box)} />}
        </svg>
      </div>
      <div class="heat-foot quiet">
        <p class="heat-words">{box ? boxWords(heat, box) : 'Drag a box to select spans.'}</p>
        <p id="heat-keys">Arrow keys move, Shift+arrows draw a box, Enter selects it.</p>
        <p class="heat-legend" aria-hidden="true">1<span class="heat-ramp" />{plural(Math.round(Math.max(...heat.spans.flat())), 'span')}<span class="swatch" />error ratio</p>
      </div>
    </div>
  );
}
