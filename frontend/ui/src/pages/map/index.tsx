import { useEffect, useMemo, useRef } from 'preact/hooks';
import { getGraph } from '../../api/graph';
import { useCached } from '../../api/use-cached';
import { useConfirmed } from '../../api/use-confirmed';
import { announce } from '../../state/announce';
import { useShortcuts } from '../../state/keyboard';
import { useNamespaces } from '../../state/namespaces';
import { rangeHref, useRange, type ShownRange } from '../../state/range';
import { navigate, setQuery, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { Estimated } from '../../components/estimated';
import { Icon } from '../../components/icon';
import { Findings } from '../../components/overview/findings';
import { isCalm, useHealth, type Found } from '../../components/overview/use-health';
import { useTitle } from '../../components/use-title';
import { RolesNote } from '../../components/roles-note';
import { clockRange, clockTime } from '../../model/figures';
import { plural } from '../../model/format';
import { mapOfOthers } from '../../model/own-service';
import type { Graph, GraphNode } from '../../model/service-map';
import { Around } from './around';
import { CallsTable } from './calls-table';
import { findNodes } from './fleet';
import { FleetView } from './fleet-view';
import { useLinks, type Links } from './links';
import { markedGraph } from './problems';
import { byUrgency } from './words';

export default function MapPage() {
  const { query } = useLocation();
  const range = useRange();
  const [service, namespace, find] = ['service', 'namespace', 'find'].map((name) => query.get(name) ?? '');
  useTitle(service || namespace ? `${service || namespace} · Map` : 'Map');
  // A node or a namespace that is opened has all its edges.
  const picked = useNamespaces();
  const namespaces = service || namespace ? '' : picked;
  // The views share one response, so moving between nodes needs no request.
  const loaded = useConfirmed(`graph ${range.name} in ${namespaces}`, range.version, (signal, examine) => getGraph(range, undefined, signal, namespaces, examine));
  const graph = loaded.state === 'loaded' ? loaded.answer.value : null;
  const found = useHealth(range, loaded.state !== 'loading', undefined, namespaces);

  // A name that the chosen namespaces lack is looked for in the others.
  const looksFurther = Boolean(namespaces && find.trim() && graph && findNodes(graph, find).length === 0);
  const whole = useCached<Graph | null>(looksFurther ? `graph ${range.name} in ` : 'no graph', range.version,
    (signal) => (looksFurther ? getGraph(range, undefined, signal) : Promise.resolve({ value: null, incomplete: null })));
  const hidden = whole.state === 'loaded' && whole.answer.value ? findNodes(whole.answer.value, find) : [];

  const owner = graph?.nodes.find((n) => n.sidecars?.includes(service))?.name;
  useEffect(() => { if (owner) setQuery({ service: owner }); }, [owner]);

  const input = useRef<HTMLInputElement>(null);
  useShortcuts('Map search', [{ keys: ['f'], what: 'Find a node', run: () => input.current!.select() }]);
  // The link that led here has been removed, so keyboard focus would otherwise restart at the top of the page.
  const heading = useRef<HTMLHeadingElement>(null);
  const shown = useRef(service + namespace);
  useEffect(() => {
    if (shown.current !== service + namespace && document.activeElement !== input.current) heading.current!.focus();
    shown.current = service + namespace;
  }, [service, namespace]);

  const type = (text: string): void => (service ? navigate(rangeHref('/map', { find: text })) : setQuery({ find: text, view: '' }));
  const open = (e: Event): void => {
    e.preventDefault();
    if (whole.state === 'loading' && looksFurther) return;
    const [best] = graph && !looksFurther ? findNodes(graph, find) : hidden;
    if (best) navigate(rangeHref('/map', { service: best.name }));
    announce(best ? `${best.name} is now centred` : 'No node has that name');
  };
  return (
    <div class="page map">
      <div class="page-head">
        <h1 ref={heading} tabIndex={-1}>Map{(service || namespace) && <> of <bdi>{service || namespace}</bdi></>}</h1>
        {(service || namespace) && <a class="button" href={rangeHref('/map')}>All services</a>}
        <form class="map-find" role="search" aria-label="Find on the map" onSubmit={open}>
          <Icon name="search" />
          <input ref={input} type="search" value={find} placeholder="Find a service" aria-label="Find a service" spellcheck={false} autocomplete="off"
            onInput={(e) => type(e.currentTarget.value)} />
        </form>
        {graph && <p class="quiet map-times">{timeWords(graph)}</p>}
        <Estimated from={graph?.estimatedFrom} />
      </div>
      <Findings found={found} list={found.open} range={range} />
      <RolesNote of={loaded} />
      {looksFurther ? <Answered of={whole} what="the other namespaces">{() => <Hidden nodes={hidden} find={find.trim()} />}</Answered> : (
        <Answered of={loaded} what="the map">
          {(g) => (service && g.omittedEdges ? <OwnGraph service={service} found={found} range={range} /> : <Shown graph={g} service={service} found={found} range={range} />)}
        </Answered>
      )}
    </div>
  );
}

/** The most nodes outside the chosen namespaces that are named. */
const mostHidden = 10;

/** Names the nodes that match, although none in the chosen namespaces does. */
function Hidden({ nodes, find }: { nodes: GraphNode[]; find: string }) {
  if (nodes.length === 0) return <p class="panel map-none" role="status">No node has calls in this time range with “<bdi>{find}</bdi>” in its name.</p>;
  return (
    <p class="panel map-none" role="status">
      The chosen namespaces hide {nodes.slice(0, mostHidden).map((n, i) => <>{i > 0 && ', '}<a href={rangeHref('/map', { service: n.name })}><bdi>{n.name}</bdi></a></>)}
      {nodes.length > mostHidden && ` and ${nodes.length - mostHidden} more`}.
    </p>
  );
}

function timeWords(g: Graph): string {
  const before = g.edges.some((e) => e.before) ? `compared with ${clockRange(g.beforeStart, g.start)}` : 'with too few earlier calls to compare';
  return `${clockRange(g.start, g.end)}, ${before}`;
}

/** Fetches one service's graph separately, for when the whole graph was truncated. */
function OwnGraph({ service, found, range }: { service: string; found: Found; range: ShownRange }) {
  const loaded = useConfirmed(`graph ${range.name} of ${service}`, range.version, (signal, examine) => getGraph(range, service, signal, '', examine));
  return <Answered of={loaded} what="the map">{(g) => <Shown graph={g} service={service} found={found} range={range} />}</Answered>;
}

function Shown({ graph: counted, service, found, range }: { graph: Graph; service: string; found: Found; range: ShownRange }) {
  const graph = useMemo(() => markedGraph(counted, found.known), [counted, found.known]);
  const links = useLinks(graph, range);
  const others = useMemo(() => mapOfOthers(graph), [graph]);
  return (
    <>
      {graph.shortened && <Banner>The time range exceeds this tenant’s limit. The map begins at {clockTime(graph.start)}.</Banner>}
      {graph.omittedEdges && <Banner>{plural(graph.omittedEdges, 'low-traffic edge is', 'low-traffic edges are')} left out.{!service && ' Open a service to see all of its edges.'}</Banner>}
      {graph.namespacesMissing && !service && <Banner>The namespaces of some services could not be read in time. Refresh to load more.</Banner>}
      {service ? <OneNode key={service} graph={graph} name={service} links={links} />
        : others.edges.length > 0 || others.nodes.some((n) => n.problem) ? <FleetView graph={others} links={links} isCalm={isCalm(found)} listed={found} />
          : <p class="panel map-none">No calls in this time range. The map is built from spans that call other services, or that name a database, a queue or a peer. Choose a longer range, or see <a href={rangeHref('/services')}>which services send spans</a>.</p>}
    </>
  );
}

function OneNode({ graph, name, links }: { graph: Graph; name: string; links: Links }) {
  const edges = useMemo(() => graph.edges.filter((e) => e.from === name || e.to === name).sort(byUrgency), [graph, name]);
  if (edges.length > 0) return <><Around node={links.node(name)} edges={edges} links={links} /><CallsTable edges={edges} links={links} /></>;
  const namesakes = graph.nodes.filter((n) => n.kind === 'service' && n.peer === name);
  if (namesakes.length > 0) {
    return (
      <p class="panel map-none">
        Choose the namespace of <bdi>{name}</bdi>: {namesakes.map((n, i) => <>{i > 0 && ', '}<a href={links.centre(n.name)}><bdi>{n.name}</bdi></a></>)}.
      </p>
    );
  }
  const [alike] = findNodes(graph, name);
  return (
    <p class="panel map-none">
      <bdi>{name}</bdi> has no incoming or outgoing calls in this time range.
      {alike && <> Did you mean <a href={links.centre(alike.name)}><bdi>{alike.name}</bdi></a>?</>}
    </p>
  );
}
