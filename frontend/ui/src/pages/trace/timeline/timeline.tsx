import { useMemo, useRef } from 'preact/hooks';
import { Splitter } from '../../../components/splitter';
import { useRemembered } from '../../../components/use-remembered';
import { useSize } from '../../../components/use-size';
import { toggleGroup } from '../../../model/repeats';
import { foldBelow } from '../../../model/rows';
import type { Show } from '../address';
import type { Analysis } from '../analysis';
import { Legend } from './legend';
import { Levels } from './levels';
import { Minimap } from './minimap';
import { ServiceShares } from './service-shares';
import { useRowKeys } from './use-row-keys';
import { timePadding, Waterfall } from './waterfall';
import { isWhole, zoom, type Window } from './window';

interface Props {
  analysis: Analysis;
  rows: Int32Array;
  folded: Uint8Array;
  repeats: string;
  window: Window;
  show: Show;
  /** The span in the first visible row, or -1 to scroll to the selected span. */
  top: number;
  onTop: (span: number) => void;
  /** A find is still running, so the rows may change. */
  busy: boolean;
  /** Only spans that were found have rows. */
  filtered: boolean;
  selected: number;
  open: boolean;
  select: (span: number, open?: boolean) => void;
  marked: Uint8Array | null;
}

export function Timeline(p: Props) {
  const { analysis, rows, folded, selected, window, show } = p;
  const { t } = analysis;
  const setWindow = (w: Window): void => show({ window: w });
  const [nameWidth, setNameWidth] = useRemembered('names', 400);
  const scroller = useRef<HTMLDivElement>(null);
  const size = useSize(scroller);
  const room = size.width || innerWidth;
  const width = Math.min(nameWidth, Math.max(140, room * 0.7));
  const levels = useMemo(() => shownLevels(analysis, folded), [analysis, folded]);

  const toggle = (span: number): void => {
    const next = folded.slice();
    next[span] = folded[span] ? 0 : 1;
    show({ folded: next });
  };
  const toggleRepeats = (span: number): void => {
    const example = analysis.repeats.foldedInto.get(span) ?? span;
    if (analysis.repeats.groups.has(example)) show({ repeats: toggleGroup(t, analysis.repeats, p.repeats, example), selected: example });
  };
  const setLevels = (n: number): void => show({ folded: foldBelow(t, n >= t.levels ? 0 : Math.max(1, n)) });
  useRowKeys({ ...p, toggle, toggleRepeats, levels, setLevels, setWindow, scroller });

  return (
    <div class="timeline">
      <div class="overview" style={{ '--name': `${width}px` }}>
        <ServiceShares analysis={analysis} onFind={(find) => show({ find })} />
        <Minimap t={t} window={window} onWindow={setWindow} />
      </div>
      <div class="waterfall-frame" onWheel={wheel}>
        <Waterfall analysis={analysis} rows={rows} folded={folded} selected={selected} open={p.open} marked={p.marked} window={window}
          nameWidth={width} width={size.width} height={size.height} scroller={scroller} top={p.top} onTop={p.onTop} busy={p.busy}
          corner={<Levels levels={levels} all={t.levels} disabled={p.filtered} onLevels={setLevels} />}
          onWindow={setWindow} onToggle={toggle} repeats={p.repeats} onRepeats={toggleRepeats} onSelect={p.select} />
        <div class="name-splitter" style={{ left: `${width}px` }}>
          <Splitter label="Width of the name column" side="left" value={width} min={140} max={Math.max(200, size.width * 0.7)} onChange={setNameWidth} />
        </div>
      </div>
      <Legend rows={rows.length} spans={t.count} filtered={p.filtered} zoomed={!isWhole(window, t.duration)} onWhole={() => setWindow({ from: 0, to: t.duration })}>
        {analysis.repeats.groups.size > 0 && !p.filtered && (
          <button type="button" class="text-link" onClick={() => show({ repeats: p.repeats ? '' : 'all' })}>{p.repeats ? 'Collapse' : 'Expand'} similar spans</button>
        )}
      </Legend>
    </div>
  );

  // Ctrl+wheel, which a pinch also produces, zooms around the pointer.
  function wheel(e: WheelEvent): void {
    if (!e.ctrlKey && !e.metaKey) return;
    e.preventDefault();
    const box = scroller.current!.getBoundingClientRect();
    const share = (e.clientX - box.left - width) / Math.max(1, size.width - width - timePadding);
    if (share < 0) return;
    show(({ window: w }) => ({ window: zoom(w, w.from + share * (w.to - w.from), Math.exp(e.deltaY / 300), t.duration) }));
  }
}

/** Returns the number of expanded levels if each level is collapsed uniformly, or else the depth of the visible
 * spans. */
function shownLevels({ t }: Analysis, folded: Uint8Array): number {
  let deepest = 0;
  for (let i = 0; i < t.count; i += folded[i] ? t.size[i] : 1) deepest = Math.max(deepest, t.depth[i] + 1);
  return deepest;
}
