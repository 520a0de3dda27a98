import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { announce } from '../../../state/announce';
import { useShortcuts } from '../../../state/keyboard';
import { useTheme } from '../../../state/theme';
import { useSize } from '../../../components/use-size';
import { allNodes, buildFlame, type FlameNode } from '../../../model/flame';
import { formatDuration, plural } from '../../../model/format';
import { nameOf } from '../../../model/trace';
import type { Analysis } from '../analysis';
import { boxAt, boxHeight, layOut } from './layout';
import { paintFlame } from './paint';
import { FlameTip } from './tip';

interface Props {
  analysis: Analysis;
  marked: Uint8Array | null;
  /** The longest span of the zoomed box, or -1 if the graph is not zoomed. */
  focus: number;
  onFocus: (span: number) => void;
  onSpan: (i: number) => void;
}

/** The flame graph. Calls of one operation with the same call path share a box, whose width is the self time of the
 * box and its descendants. */
export function FlameGraph({ analysis, marked, focus: focused, onFocus, onSpan }: Props) {
  const { t, self } = analysis;
  const root = useMemo(() => buildFlame(t, self), [analysis]);
  const focus = useMemo(() => (focused >= 0 && allNodes(root).find((n) => n.span === focused)) || root, [root, focused]);
  const [current, setCurrent] = useState<FlameNode | null>(null);
  const [pointer, setPointer] = useState<{ x: number; y: number } | null>(null);
  const scroller = useRef<HTMLDivElement>(null);
  const canvas = useRef<HTMLCanvasElement>(null);
  const { width } = useSize(scroller);
  const theme = useTheme();
  const { boxes, height } = useMemo(() => layOut(root, focus, width), [root, focus, width]);
  const matches = useMemo(() => matchKeys(analysis, marked), [analysis, marked]);

  useEffect(() => {
    paintFlame(canvas.current!, boxes, width, height, { current, focus, matches: matches && ((n) => matches.has(keyOf(n.service, n.name))) });
  }, [boxes, width, height, current, focus, matches, theme]);

  const zoomTo = (n: FlameNode): void => {
    onFocus(n.span);
    setPointer(null);
  };
  const out = (): void => zoomTo(focus === root ? root : (focus.parent ?? root));
  const go = (n: FlameNode | null | undefined): void => {
    if (!n || n === root) return;
    setCurrent(n);
    setPointer(null);
    announce(`${n.service} ${n.name}: ${plural(n.count, 'span')}, ${formatDuration(n.weight)} including descendants`);
    const y = n.depth * boxHeight;
    const el = scroller.current!;
    if (y < el.scrollTop || y + boxHeight > el.scrollTop + el.clientHeight) el.scrollTop = y - el.clientHeight / 2;
  };
  const beside = (by: 1 | -1): FlameNode | undefined => {
    const list = current?.parent?.children ?? [];
    return list[list.indexOf(current!) + by];
  };
  const here = (): boolean => {
    const el = document.activeElement;
    return !el || el === document.body || el.id === 'main' || el === scroller.current || el.closest('.trace-bar, .trace-head') !== null;
  };
  const first = focus === root ? root.children[0] : focus;
  useShortcuts('Flame graph', [
    { keys: ['ArrowDown'], what: 'Go to the widest callee', run: () => go(current ? current.children[0] : first), when: here },
    { keys: ['ArrowUp'], what: 'Go to the caller', run: () => go(current?.parent ?? first), when: here },
    { keys: ['ArrowLeft', 'ArrowRight'], what: 'Go to the adjacent call', run: (key) => go(current ? beside(key === 'ArrowLeft' ? -1 : 1) : first), when: here },
    { keys: ['Enter'], what: 'Zoom in', run: () => current && zoomTo(current), when: here },
    { keys: ['Backspace'], what: 'Zoom out', run: out, when: here },
    { keys: ['0'], what: 'Show all', run: () => zoomTo(root) },
    { keys: ['d'], what: 'Show the longest span', run: () => current && onSpan(current.span), when: here },
  ]);

  const under = (e: MouseEvent): FlameNode | null => {
    const b = canvas.current!.getBoundingClientRect();
    return boxAt(boxes, e.clientX - b.left, e.clientY - b.top)?.node ?? null;
  };
  return (
    <div class="flame">
      <p class="flame-head">
        <span>A box’s width is the time spent in it and its descendants. Repeated calls with the same call path share a box.</span>
        {focus !== root && <button type="button" class="button" onClick={() => zoomTo(root)}>Show all</button>}
      </p>
      <div ref={scroller} class="flame-scroller" tabIndex={0} data-rest role="application" aria-roledescription="flame graph"
        aria-label={`Flame graph of ${plural(t.count, 'span')}. Arrow keys move between calls.`}
        onMouseMove={(e) => {
          const n = under(e);
          setCurrent(n);
          setPointer(n && { x: e.clientX, y: e.clientY });
        }}
        onMouseLeave={() => { setCurrent(null); setPointer(null); }}
        onClick={(e) => { const n = under(e); if (n) zoomTo(n); }}>
        <canvas ref={canvas} aria-hidden="true" style={{ width: `${width}px`, height: `${height}px` }} />
      </div>
      {current && <FlameTip node={current} whole={root.weight} at={pointer} onSpan={onSpan} />}
    </div>
  );
}

const keyOf = (service: string, name: string): string => `${service}\0${name}`;

/** Returns the operations that have matching spans. */
function matchKeys({ t }: Analysis, marked: Uint8Array | null): Set<string> | null {
  if (!marked) return null;
  const keys = new Set<string>();
  for (let i = 0; i < t.count; i++) if (marked[i]) keys.add(keyOf(t.services[t.service[i]], nameOf(t, i)));
  return keys;
}
