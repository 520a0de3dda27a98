import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useShortcuts } from '../../state/keyboard';
import { useGradual } from '../../components/use-gradual';
import type { TraceSummary } from '../../model/summaries';
import { TraceRow } from './row';
import { useNow } from './use-now';

interface Props {
  list: TraceSummary[];
  /** The longest duration of all traces, in nanoseconds. */
  slowest: number;
  spans: Record<string, string>;
  pointed: string | null;
  onPoint: (id: string | null) => void;
}

// Rows are allocated in batches as the user scrolls, and render a few at a time.
const batch = 100;
const rowsAtOnce = 6;

// The last opened trace. Its row gets the focus again when the user returns.
let opened: string | null = null;

export function TraceRows({ list, slowest, spans, pointed, onPoint }: Props) {
  const now = useNow(10_000);
  const element = useRef<HTMLUListElement>(null);
  const end = useRef<HTMLDivElement>(null);
  // The row that the focus jumped to. Rendering starts around it.
  const [anchor, setAnchor] = useState(() => ({ at: Math.max(0, list.findIndex((s) => s.traceId === opened)), focus: false }));
  const [count, setCount] = useState(Math.max(batch, anchor.at + batch / 2));

  const row = (s: TraceSummary, isPointed: boolean): VNode => (
    <TraceRow key={s.traceId} trace={s} slowest={slowest} now={now} span={spans[s.traceId]} pointed={isPointed} onPoint={onPoint} onOpen={() => { opened = s.traceId; }} />
  );
  const made = useMemo(() => new WeakMap<TraceSummary, VNode>(), [slowest, now, JSON.stringify(spans)]);
  const rows = useMemo(() => [...list.slice(0, count).entries()]
    .sort(([a], [b]) => Math.abs(a - anchor.at) - Math.abs(b - anchor.at))
    .map(([, s]) => made.get(s) ?? made.set(s, row(s, false)).get(s)!), [made, list, count, anchor]);
  const ready = useGradual(rows, rowsAtOnce);
  const drawn = new Map(ready.map((r) => [r.key, r]));

  useEffect(() => {
    if (count >= list.length) return;
    const seen = new IntersectionObserver((entries) => {
      if (entries.some((e) => e.isIntersecting)) setCount((c) => c + batch);
    }, { rootMargin: '800px' });
    seen.observe(end.current!);
    return () => seen.disconnect();
  }, [count, list.length]);

  const focus = (id: string | undefined) => {
    if (id) element.current?.querySelector<HTMLElement>(`a[data-trace="${id}"]`)?.focus();
  };
  useLayoutEffect(() => {
    if (opened && document.activeElement === document.body) focus(opened);
    opened = null;
  }, []);
  useLayoutEffect(() => { if (anchor.focus) focus(list[anchor.at].traceId); }, [anchor]);

  const move = (to: (at: number) => number) => {
    const at = list.findIndex((s) => s.traceId === (document.activeElement as HTMLElement).dataset.trace);
    const next = Math.min(list.length - 1, Math.max(0, to(at)));
    if (drawn.has(list[next].traceId)) return focus(list[next].traceId);
    if (next >= count) setCount(next + batch);
    setAnchor({ at: next, focus: true });
  };
  useShortcuts('List of traces', [
    { keys: ['ArrowDown', 'j'], what: 'Next trace', run: () => move((i) => i + 1) },
    { keys: ['ArrowUp', 'k'], what: 'Previous trace', run: () => move((i) => i - 1) },
    { keys: ['PageDown'], what: 'Ten traces down', run: () => move((i) => i + 10) },
    { keys: ['PageUp'], what: 'Ten traces up', run: () => move((i) => i - 10) },
    { keys: ['Home'], what: 'First trace', run: () => move(() => 0) },
    { keys: ['End'], what: 'Last trace', run: () => move(() => list.length) },
  ]);
  return (
    <>
      <div class="trace-columns" aria-hidden="true">
        <span>Trace</span><span>Spans</span><span>Duration</span><span>Start</span>
      </div>
      <ul class="trace-list" aria-label="Traces" aria-busy={ready !== rows} ref={element}>
        {list.slice(0, count).map((s) => (s.traceId === pointed ? row(s, true) : drawn.get(s.traceId) ?? <li key={s.traceId} class="trace-place" />))}
      </ul>
      {count < list.length && <div ref={end} class="trace-more">{list.length - count} more</div>}
    </>
  );
}
