import { useMemo } from 'preact/hooks';
import { href, navigate, useLocation } from '../../state/router';
import type { Found } from '../../components/overview/use-health';
import { pause, useGradual } from '../../components/use-gradual';
import { plural } from '../../model/format';
import type { Graph, GraphNode } from '../../model/service-map';
import { isUnhealthy } from '../../model/trouble';
import { CallsTable } from './calls-table';
import { fleetOf, manyNodes, namespacesOf } from './fleet';
import { FleetMap } from './fleet-map';
import type { Links } from './links';
import { NodeName } from './node-name';
import { byUrgency, toneOf, healthText } from './words';

/** The maximum number of unhealthy nodes to name above the map. */
const mostNamed = 6;

interface Props {
  graph: Graph;
  links: Links;
  /** Whether it is certain that no incident is open and no alert fires. */
  isCalm: boolean;
  /** What the page lists above the map. */
  listed: Pick<Found, 'open' | 'alerts'>;
}

/** Shows the whole service graph, or the part that the URL selects. */
export function FleetView({ graph, links, isCalm, listed }: Props) {
  const { query } = useLocation();
  const namespaces = useMemo(() => namespacesOf(graph), [graph]);
  const several = useMemo(() => new Set(namespaces.values()).size > 1, [namespaces]);
  const [find, namespace, group] = ['find', 'namespace', 'group'].map((name) => query.get(name) ?? '');
  const onlyUnhealthy = query.get('healthy') === 'hide';
  const narrowed = useMemo(() => fleetOf(graph, namespaces, { find, namespace, onlyUnhealthy, grouped: false }), [graph, find, namespace, onlyUnhealthy]);
  const grouped = several && (group ? group === 'namespace' : narrowed.boxes.length > (namespace ? manyNodes / 2 : manyNodes));
  const fleet = useMemo(() => (grouped ? fleetOf(graph, namespaces, { find, namespace, onlyUnhealthy, grouped }) : narrowed), [narrowed, grouped]);

  const choose = (name: string, value: string): void => {
    const q = new URLSearchParams([...query].filter(([key]) => key !== name && key !== 'view'));
    if (value) q.set(name, value);
    navigate(href('/map', q), { replace: true });
  };
  const choice = JSON.stringify([find, namespace, onlyUnhealthy, grouped]);
  // Filtering a large graph gets its own frame, and the first boxes render before the table.
  const [before, between] = useMemo(() => [graph.nodes.length > manyNodes ? [pause()] : [], pause()] as const, [fleet]);
  const parts = useGradual(useMemo(() => [
    ...before, <FleetMap key={choice} fleet={fleet} links={links} />, between, <CallsTable key={'table' + choice} edges={fleet.edges} links={links} />,
  ], [fleet, links, choice]), 1);
  return (
    <>
      <div class="map-bar">
        <Troubled isCalm={isCalm} listed={listed} graph={graph} links={links} />
        {several && <label><input type="checkbox" checked={grouped} onChange={() => choose('group', grouped ? 'none' : 'namespace')} /> Group by namespace</label>}
        <label><input type="checkbox" checked={onlyUnhealthy} onChange={() => choose('healthy', onlyUnhealthy ? '' : 'hide')} /> Hide healthy</label>
      </div>
      {fleet.boxes.length > 0 ? parts : (
        <p class="panel map-none" role="status">
          {onlyUnhealthy ? 'No node is marked as unhealthy' : 'No node has calls in this time range'}
          {namespace && <> in the namespace <bdi>{namespace}</bdi></>}
          {find.trim() && <> with “<bdi>{find.trim()}</bdi>” in its name</>}.
        </p>
      )}
    </>
  );
}

/** Lists the unhealthy nodes that the incidents and alerts above do not explain. */
function Troubled({ graph: { nodes, edges }, links, isCalm, listed }: Props) {
  const isExplained = ({ problem, peer, name }: GraphNode): boolean => (problem?.incidents.length
    ? problem.incidents.every((f) => listed.open.includes(f))
    : listed.alerts.some((a) => a.services?.includes(peer ?? name)));
  const troubled = nodes.filter((n) => isUnhealthy(n) && !isExplained(n)).sort(byUrgency);
  // Callers can see errors or delays that the callee's own spans lack.
  const troubledEdges = edges.filter(isUnhealthy).length;
  const services = nodes.filter((n) => n.kind === 'service').length;
  return (
    <ul class="map-troubled" aria-label="Unhealthy">
      {troubled.length === 0 && <li class="quiet">{plural(services, 'service')}{troubledEdges > 0 ? `, with ${plural(troubledEdges, 'unhealthy edge')}` : isCalm && ', all healthy'}.</li>}
      {troubled.slice(0, mostNamed).map((n) => (
        <li key={n.name}><a href={links.centre(n.name)}><NodeName node={n} /> <span class={toneOf(n)}>{healthText(n)}</span></a></li>
      ))}
      {troubled.length > mostNamed && <li class="quiet">and {troubled.length - mostNamed} more</li>}
    </ul>
  );
}
