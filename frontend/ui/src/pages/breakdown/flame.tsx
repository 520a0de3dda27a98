import { useMemo, useRef } from 'preact/hooks';
import type { SideName } from '../../api/breakdown';
import { setQuery } from '../../state/router';
import { serviceColor } from '../../components/service-colors';
import { useSize } from '../../components/use-size';
import { formatNumber, formatSeconds } from '../../model/figures';
import { formatChange, operationName, type Scene } from './parts';
import { fitLabel, isNoticeable, layOut, neighbour, sizeOf, type Box, type Path } from './tree';

const rowHeight = 25;
/** The pixels that a letter takes, with some to spare. */
const letterWidth = 7.2;

/** The flame graph of one side. It is one tab stop, and the arrow keys move within it. */
export function Flame({ scene, side }: { scene: Scene; side: SideName }) {
  const { view, paths, compared } = scene;
  const frame = useRef<HTMLDivElement>(null);
  const { width } = useSize(frame);
  const boxes = useMemo(() => {
    const zoomed = paths.filter((p) => p.key === view.zoom);
    return layOut(zoomed.length > 0 ? zoomed : paths.filter((p) => !p.caller), side, view.width);
  }, [paths, side, view.width, view.zoom]);
  const largest = useMemo(() => Math.max(...paths.map((p) => Math.abs(p.change))), [paths]);

  const current = boxes.find((b) => b.path.key === view.path) ?? boxes[0];
  const move = (e: KeyboardEvent, from: Box): void => {
    if (!e.key.startsWith('Arrow') || e.altKey || e.metaKey || e.ctrlKey) return;
    e.preventDefault();
    const to = neighbour(boxes, from, e.key);
    if (!to) return;
    setQuery({ path: to.path.key });
    (frame.current!.children[boxes.indexOf(to)] as HTMLElement).focus();
  };
  const fill = (p: Path): string => {
    if (!compared) return p.other ? 'var(--sunken)' : `color-mix(in srgb, ${serviceColor(p.service)} 28%, var(--surface))`;
    if (!isNoticeable(p, scene.duration)) return 'var(--breakdown-same)';
    return `color-mix(in srgb, var(--breakdown-${p.change > 0 ? 'more' : 'less'}) ${Math.round(14 + (30 * Math.abs(p.change)) / largest)}%, var(--surface))`;
  };
  return (
    <div ref={frame} class="breakdown-flame" role="group" aria-label={`Flame graph: ${scene.titles[side]}`}
      style={{ minHeight: `${(Math.max(0, ...boxes.map((b) => b.row)) + 1) * rowHeight}px` }}>
      {boxes.length === 0 && <p class="nothing">No time {view.width === 'own' ? 'in these calls' : 'on the critical path'}.</p>}
      {boxes.map((box) => {
        const { path } = box;
        const calls = path[side]?.calls ?? 0;
        const facts = [
          calls >= 1.05 && `${formatNumber(calls)} calls`, formatSeconds(sizeOf(path, side, view.width)),
          compared && side === 'selection' && isNoticeable(path, scene.duration) && `${formatChange(path.change)}${path.children.length > 0 ? ' in itself' : ''}`, path.service,
        ].flatMap((fact) => fact || []);
        const label = `${operationName(path)} ${facts.join(' · ')}`;
        const [name, rest] = fitLabel(operationName(path), facts, (box.width * width - 16) / letterWidth);
        return (
          <button type="button" key={path.key} title={label} aria-pressed={path.key === view.path} tabIndex={box === current ? 0 : -1}
            style={{ top: `${box.row * rowHeight}px`, left: `${box.left * 100}%`, width: `calc(${box.width * 100}% - 1px)`, background: fill(path), borderColor: compared || path.other ? undefined : serviceColor(path.service) }}
            onClick={() => setQuery({ path: path.key })} onDblClick={() => setQuery({ zoom: path.key })} onKeyDown={(e) => move(e, box)}>
            <span class="sr-only">{label}</span>
            {name && <span aria-hidden="true"><bdi>{name}</bdi> {rest}</span>}
          </button>
        );
      })}
    </div>
  );
}
