import type { VNode } from 'preact';
import { useMemo, useRef, useState } from 'preact/hooks';
import { useShortcuts } from '../../state/keyboard';
import { IconButton } from '../../components/icon-button';
import { useGradual } from '../../components/use-gradual';
import { useSize } from '../../components/use-size';
import { busiestOf } from '../../model/figures';
import { plural } from '../../model/format';
import type { GraphNode } from '../../model/service-map';
import { isUnhealthy } from '../../model/trouble';
import { draw, gapFor, layOut, placeLabels, strokes, type Point } from './drawing';
import type { Box, Fleet } from './fleet';
import { nodeHeight, nodeWidth } from './layers';
import type { Links } from './links';
import { KindIcon, MainFigures, NodeName } from './node-name';
import { readable, useView } from './use-view';
import { byUrgency, healthWords, kindWords, stateOfNode, toneOf } from './words';

/** Up to this many lines, all may be labelled. Above it, only unhealthy lines or those of the hovered box are. */
const fewLines = 16;

const boxesAtOnce = 16;

const arrows: Record<string, Point> = { ArrowLeft: { x: -1, y: 0 }, ArrowRight: { x: 1, y: 0 }, ArrowUp: { x: 0, y: -1 }, ArrowDown: { x: 0, y: 1 } };

/** Draws the service graph. The fleet must have at least one box. */
export function FleetMap({ fleet, links }: { fleet: Fleet; links: Links }) {
  const { boxes, lines } = fleet;
  const frame = useRef<HTMLDivElement>(null);
  const room = useSize(frame);
  const laid = useMemo(() => layOut(fleet), [fleet]);
  const gap = gapFor(laid, room.width);
  const drawing = useMemo(() => draw(laid, gap), [laid, gap]);
  const first = useMemo(() => firstBox(boxes, drawing.boxes), [drawing]);
  const view = useView(frame, room, drawing, { x: drawing.boxes[first].x + nodeWidth / 2, y: drawing.boxes[first].y + nodeHeight / 2 });
  const [pointed, setPointed] = useState(-1);
  useShortcuts('Map', [
    { keys: ['+', '='], what: 'Zoom in', run: () => view.zoomBy(1.25) },
    { keys: ['-'], what: 'Zoom out', run: () => view.zoomBy(0.8) },
    { keys: ['0'], what: 'Show all', run: view.showAll },
  ]);

  const paths = (which: number[]) => strokes(lines, drawing, which).map((s) => <path key={s.look} class={s.look} d={s.d} />);
  // The layout runs in its own task. The lines and the first boxes render afterwards.
  const laidOut = room.width > 0;
  const [allPaths, allBoxes] = useMemo(() => (laidOut ? [
    <>{paths([...lines.keys()])}</>,
    <Gradual items={boxes.map((b, i) => <BoxLink box={b} place={i} at={drawing.boxes[i]} first={i === first} links={links} />)} />,
  ] : []), [laidOut, drawing, links.centre]);
  const urgent = useMemo(() => [...lines.keys()].sort((a, b) => byUrgency(lines[a], lines[b])), [lines]);
  const busiest = useMemo(() => busiestOf(lines.map((l) => l.now)), [lines]);
  const lit = urgent.filter((i) => lines[i].from === pointed || lines[i].to === pointed);
  const labelled = lit.length > 0 ? lit : urgent.filter((i) => isUnhealthy(lines[i]) || lines.length <= fewLines);

  const placeOf = (e: Event): number => Number((e.target as Element).closest<HTMLElement>('[data-box]')?.dataset.box ?? -1);
  const onKeyDown = (e: KeyboardEvent): void => {
    if (!arrows[e.key] || placeOf(e) < 0 || e.altKey || e.metaKey) return;
    e.preventDefault();
    frame.current!.querySelector<HTMLElement>(`[data-box="${nextBox(drawing.boxes, placeOf(e), arrows[e.key])}"]`)?.focus();
  };
  const px = (n: number): string => `${n}px`;
  return (
    <section class="panel map-fleet" aria-label="Map">
      <div ref={frame} class="map-frame" style={{ height: px(drawing.height * Math.max(readable, Math.min(1, room.width / drawing.width)) + 18) }} {...view.events} onKeyDown={onKeyDown}
        onMouseOver={(e) => { if (!(e.target as Element).closest('.map-label')) setPointed(placeOf(e)); }} onMouseLeave={() => setPointed(-1)}
        onFocusIn={(e) => setPointed(placeOf(e))} onFocusOut={() => setPointed(-1)}>
        <div class="map-space" style={{ width: px(drawing.width * view.zoom), height: px(drawing.height * view.zoom) }}>
          <div class="map-drawing" style={{ width: px(drawing.width), height: px(drawing.height), transform: `scale(${view.zoom})` }}>
            <svg class={lit.length > 0 ? 'dim' : ''} aria-hidden="true">{allPaths}</svg>
            <svg class="lit" aria-hidden="true">{paths(lit)}</svg>
            <div>{allBoxes}</div>
            <div aria-hidden="true">
              {placeLabels(lines, drawing, labelled, pointed).map(({ line, x, y }) => {
                const l = lines[line];
                const [only] = l.edges.length === 1 ? l.edges : [];
                return (
                  <a key={line} class={`map-label ${toneOf(l)}`} style={{ left: px(x), top: px(y) }} tabIndex={-1} href={only && links.calls(only)}
                    title={`${only ? `${only.from} → ${only.to}` : plural(l.edges.length, 'edge')}: ${healthWords(l)}`}><MainFigures of={l} narrow busiest={busiest} /></a>
                );
              })}
            </div>
          </div>
        </div>
      </div>
      <div class="map-foot">
        <p class="quiet">Nodes show errors and p95. Hover over one to see calls, errors and p95 on its edges. Red goes on now, and amber is a minor incident. Arrow keys move between nodes.</p>
        <IconButton icon="minus" label="Zoom out" onClick={() => view.zoomBy(0.8)} />
        <span class="map-zoom">{Math.round(view.zoom * 100)} %</span>
        <IconButton icon="plus" label="Zoom in" onClick={() => view.zoomBy(1.25)} />
        <button type="button" class="button" onClick={view.showAll}>Show all</button>
      </div>
    </section>
  );
}

const Gradual = ({ items }: { items: VNode[] }) => <>{useGradual(items, boxesAtOnce)}</>;

function BoxLink({ box, place, at, first, links }: { box: Box; place: number; at: Point; first: boolean; links: Links }) {
  const common = { 'data-box': place, tabIndex: first ? 0 : -1, style: { left: `${at.x}px`, top: `${at.y}px` } };
  if ('node' in box) {
    const n = box.node;
    const called = n.now.calls > 0 || n.before || n.problem;
    const words = `${n.name}, ${kindWords[n.kind]}${called ? ': ' + healthWords(n) : ''}`;
    return (
      <a {...common} class={`map-box ${n.kind} ${toneOf(n)} ${box.found ? 'found' : ''}`} href={links.open(n)} title={words}>
        <NodeName node={n} />
        {called && <span class="sr-only">: {healthWords(n)}</span>}
        {called ? <NodeState node={n} /> : <span class="quiet" aria-hidden="true">{kindWords[n.kind]}</span>}
      </a>
    );
  }
  const troubled = box.members.filter(isUnhealthy).sort(byUrgency);
  const services = plural(box.members.filter((n) => n.kind === 'service').length, 'service');
  const tone = troubled.length > 0 ? toneOf(troubled[0]) : '';
  return (
    <a {...common} class={`map-box namespace ${tone}`} href={links.namespace(box.namespace)} title={`Open the namespace ${box.namespace}: ${services}`}>
      <span class="map-name"><KindIcon kind="namespace" /><bdi>{box.namespace}</bdi></span>
      <span>{tone ? <span class={tone}>{troubled.length} unhealthy</span> : services}</span>
    </a>
  );
}

/** The second line of a node. */
function NodeState({ node: n }: { node: GraphNode }) {
  const state = stateOfNode(n);
  return state ? <span aria-hidden="true"><span class={isUnhealthy(n) ? toneOf(n) : undefined}>{state}</span></span> : <MainFigures of={n} brief />;
}

/** Returns the initial box: a search match, else the most unhealthy box, else the leftmost. */
function firstBox(boxes: Box[], at: Point[]): number {
  const nodes = boxes.flatMap((b, place) => ('node' in b ? [{ ...b, place }] : []));
  const best = nodes.find((b) => b.found) ?? nodes.filter((b) => isUnhealthy(b.node)).sort((a, b) => byUrgency(a.node, b.node))[0];
  return best?.place ?? at.reduce((left, p, i) => (p.x < at[left].x ? i : left), 0);
}

/** The nearest box in a direction: in the same column, or in the next. */
function nextBox(at: Point[], from: number, way: Point): number {
  let best = from;
  let least = Infinity;
  at.forEach((p, i) => {
    const [dx, dy] = [p.x - at[from].x, p.y - at[from].y];
    const distance = 1e4 * Math.abs(dx) + Math.abs(dy);
    if ((way.x ? dx * way.x > 0 : dx === 0 && dy * way.y > 0) && distance < least) [best, least] = [i, distance];
  });
  return best;
}
