// Selects what the all-services map shows: every node, the search matches, the unhealthy nodes, or namespaces
// instead of their services.
import type { Figures } from '../../api/graph';
import { noCalls } from '../../model/health';
import type { Graph, GraphEdge, GraphNode, Health } from '../../model/service-map';
import { isUnhealthy } from '../../model/trouble';
import { byUrgency } from './words';

export interface FleetChoice {
  find: string;
  onlyUnhealthy: boolean;
  grouped: boolean;
  /** The expanded namespace. Its services are shown between the namespaces that call it and those that it calls. */
  namespace: string;
}

/** A node, or a namespace with its nodes. */
export type Box = { id: string; node: GraphNode; found: boolean } | { id: string; namespace: string; members: GraphNode[] };

/** The calls between two boxes. A line that merges several edges has no durations. */
export interface Line extends Health {
  from: number;
  to: number;
  edges: GraphEdge[];
}

export interface Fleet {
  boxes: Box[];
  /** The busiest first. */
  lines: Line[];
  /** All edges that pass the filters, including those within a namespace, most urgent first. */
  edges: GraphEdge[];
}

/** The placeholder namespace for services that have none. */
export const noNamespace = '(no namespace)';

/** With more nodes than this, the map groups by namespace unless the URL says otherwise. */
export const manyNodes = 60;

/** Maps node names to namespaces. A node without spans inherits its neighbours' namespace if they all have the same
 * one. */
export function namespacesOf(g: Graph): Map<string, string> {
  // The namespace of a service that only an incident names is unknown.
  const own = new Map(g.nodes.filter((n) => n.kind === 'service' && n.now !== noCalls).map((n) => [n.name, n.namespace ?? noNamespace]));
  const users = new Set(g.nodes.filter((n) => n.kind === 'user').map((n) => n.name));
  const lent = new Map<string, string | null>();
  for (const e of g.edges) {
    for (const [peer, service] of [[e.from, e.to], [e.to, e.from]]) {
      const namespace = own.get(service);
      if (namespace && !own.has(peer) && !users.has(peer)) lent.set(peer, !lent.has(peer) || lent.get(peer) === namespace ? namespace : null);
    }
  }
  for (const [peer, namespace] of lent) if (namespace) own.set(peer, namespace);
  return own;
}

/** Returns the nodes whose name or namespace contains the text, best match first. */
export function findNodes(g: Graph, text: string): GraphNode[] {
  const want = text.trim().replace(/^(["'`])(.+)\1$/, '$2').toLowerCase();
  const fit = (n: GraphNode): number => {
    const name = n.name.toLowerCase();
    return [name === want, name.startsWith(want), name.includes(want), n.namespace?.toLowerCase().includes(want)].indexOf(true);
  };
  if (!want) return [];
  return g.nodes.map((n) => ({ n, fit: fit(n) })).filter((x) => x.fit >= 0).sort((a, b) => a.fit - b.fit || a.n.name.length - b.n.name.length).map((x) => x.n);
}

export function fleetOf(g: Graph, namespaces: Map<string, string>, c: FleetChoice): Fleet {
  const nodes = new Map(g.nodes.map((n) => [n.name, n]));
  const found = new Set(findNodes(g, c.find).map((n) => n.name));
  const inside = (name: string): boolean => namespaces.get(name) === c.namespace;
  // A node can be unhealthy in total although none of its edges is.
  const explained = new Set(g.edges.filter(isUnhealthy).map((e) => e.to));
  const called = new Set(g.edges.map((e) => e.to));
  const edges = g.edges.filter((e) => (!c.find.trim() || found.has(e.from) || found.has(e.to))
    && (!c.onlyUnhealthy || isUnhealthy(e) || (isUnhealthy(nodes.get(e.to)!) && !explained.has(e.to)) || (isUnhealthy(nodes.get(e.from)!) && !called.has(e.from)))
    && (!c.namespace || inside(e.from) || inside(e.to))).sort(byUrgency);

  const members = new Map<string, GraphNode[]>();
  for (const namespace of namespaces.values()) members.set(namespace, []);
  for (const [name, namespace] of namespaces) members.get(namespace)!.push(nodes.get(name)!);
  const boxes: Box[] = [];
  const places = new Map<string, number>();
  const boxOf = (name: string, end: string): number => {
    const namespace = c.grouped && !found.has(name) && !inside(name) && !(c.onlyUnhealthy && isUnhealthy(nodes.get(name)!)) ? namespaces.get(name) : undefined;
    // When a namespace is expanded, another namespace can appear on both sides, as a caller and as a callee.
    const id = namespace === undefined ? `node ${name}` : `${c.namespace ? end : 'namespace'} ${namespace}`;
    if (!places.has(id)) {
      places.set(id, boxes.push(namespace === undefined ? { id, node: nodes.get(name)!, found: found.has(name) } : { id, namespace, members: members.get(namespace)! }) - 1);
    }
    return places.get(id)!;
  };
  const between = new Map<number, Line>();
  // Sort by name, so that boxes keep their positions when metrics change.
  const chosen = new Set(edges);
  for (const e of g.edges.filter((x) => chosen.has(x))) {
    const [from, to] = [boxOf(e.from, 'from'), boxOf(e.to, 'to')];
    if (from === to && !('node' in boxes[from])) continue;
    const key = from * 2 * g.nodes.length + to;
    const had = between.get(key);
    if (had) had.edges.push(e);
    between.set(key, { ...(had ? sum(had, e) : { now: e.now, before: e.before, trouble: e.trouble, ended: e.ended, problem: e.problem, failedStage: e.failedStage }), from, to, edges: had?.edges ?? [e] });
  }
  // A silent service may have no edges left.
  const calling = new Set(g.edges.map((e) => e.from));
  for (const { name } of g.nodes.filter((n) => n.problem && !called.has(n.name) && !calling.has(n.name))) {
    if ((!c.find.trim() || found.has(name)) && (!c.namespace || inside(name))) boxOf(name, 'to');
  }
  return { boxes, lines: [...between.values()].sort((a, b) => b.now.calls - a.now.calls), edges };
}

function sum(a: Health, b: Health): Health {
  const add = (x?: Figures, y?: Figures): Figures => ({
    calls: (x?.calls ?? 0) + (y?.calls ?? 0), errors: (x?.errors ?? 0) + (y?.errors ?? 0), rate: (x?.rate ?? 0) + (y?.rate ?? 0), mean: 0, p50: 0, p95: 0,
  });
  const trouble = (['failing', 'slower', 'gone'] as const).filter((t) => a.trouble?.includes(t) || b.trouble?.includes(t));
  const failed = a.failedStage ?? b.failedStage;
  const failedStage = failed && { stage: failed.stage, errors: (a.failedStage?.errors ?? 0) + (b.failedStage?.errors ?? 0) };
  return { now: add(a.now, b.now), before: (a.before ?? b.before) && add(a.before, b.before), trouble: trouble.length > 0 ? trouble : undefined, problem: a.problem ?? b.problem, failedStage };
}
