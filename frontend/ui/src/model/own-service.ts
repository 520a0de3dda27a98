import type { ErrorGroups } from './answers';
import type { Graph } from './service-map';

/** The service of the spans that Clew makes about its own work. Default views leave it out. */
export const ownService = 'clew';

/** With != it would miss the spans that name no service. */
const isOther = `!(resource.service.name = "${ownService}")`;

/** The TraceQL for all other spans. */
export const otherSpans = `{ ${isOther} }`;

/** Returns what the user has added to otherSpans. Any other query stays as it is. */
export const usersPart = (query: string): string => (query === otherSpans ? '' : query.replaceAll(otherSpans, '{ }').replaceAll(`{ ${isOther} && `, '{ '));

/** Reports whether the only service is Clew, which traces itself. */
export const onlyClew = (services: readonly string[]): boolean => services.every((s) => s === ownService);

/** Returns the map of the other services. */
export function mapOfOthers(graph: Graph): Graph {
  const nodes = graph.nodes.filter((n) => n.name !== ownService);
  if (nodes.length === graph.nodes.length) return graph;
  const edges = graph.edges.filter((e) => e.from !== ownService && e.to !== ownService);
  const linked = new Set(edges.flatMap((e) => [e.from, e.to]));
  return { ...graph, edges, nodes: nodes.filter((n) => n.kind === 'service' || linked.has(n.name)) };
}

/** Removes the groups that only Clew itself has. */
export function errorsOfOthers(all: ErrorGroups): ErrorGroups & { withoutOwn?: true } {
  const own = all.groups.filter((g) => onlyClew(g.services.map((s) => s.service)));
  if (own.length === 0) return all;
  const spans = own.reduce((sum, g) => sum + g.count, 0);
  return { ...all, withoutOwn: true, groups: all.groups.filter((g) => !own.includes(g)), spans: all.spans - spans, estimatedSpans: all.estimatedSpans && all.estimatedSpans - spans };
}
