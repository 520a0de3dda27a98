import { useMemo } from 'preact/hooks';
import { getJSON } from '../../api/http';
import { useCached } from '../../api/use-cached';
import { countedHref, rangeHref, type ShownRange } from '../../state/range';
import { subjectHref } from '../../components/doors';
import type { Graph, GraphEdge, GraphNode } from '../../model/service-map';
import { nodeSubject } from '../../model/subject';
import { fixedRange, rangeParams, type Counted } from '../../model/time-range';
import { callsQuery, unhealthyCallsQuery } from './calls';
import { failsInStages } from './words';

/** A graph's nodes, and the URLs that the map links to. */
export interface Links {
  node: (name: string) => GraphNode;
  centre: (name: string) => string;
  /** The page of a dependency, or the map around any other node. */
  open: (n: GraphNode) => string;
  namespace: (name: string) => string;
  calls: (e: GraphEdge) => string;
  /** The time that the graph has counted. */
  time: Counted;
}

const isDependency = (n: GraphNode): boolean => nodeSubject(n)?.of === 'dependency';

export function useLinks(g: Graph, range: ShownRange): Links {
  // The attribute names only shorten the links, so the map does not wait for them.
  const tags = useCached(`map tags ${range.name}`, '1', async (signal) => {
    await new Promise((resolve) => setTimeout(resolve, 500));
    return getJSON<{ scopes?: { tags?: string[] }[] }>('tempo/api/v2/search/tags', { ...rangeParams(range), scope: 'span' }, signal);
  });
  const scopes = tags.state === 'loaded' && !tags.answer.incomplete ? tags.answer.value.scopes : undefined;
  const inside = useMemo(() => ({
    centre: (service: string) => rangeHref('/map', { service }, range),
    open: (n: GraphNode) => (isDependency(n) ? subjectHref(nodeSubject(n), 'overview', {}, range) : rangeHref('/map', { service: n.name }, range)),
    namespace: (namespace: string) => rangeHref('/map', { namespace }, range),
  }), [range.name]);
  return useMemo(() => {
    const nodes = new Map(g.nodes.map((n) => [n.name, n]));
    const node = (name: string): GraphNode => nodes.get(name)!;
    const inUse = scopes && new Set(scopes.flatMap((s) => s.tags ?? []));
    return {
      node,
      ...inside,
      calls: (e) => {
        // No call may have been sent. The page of the dependency has the spans that failed instead.
        if ((e.trouble ?? e.ended) && failsInStages(e) && isDependency(node(e.to))) return inside.open(node(e.to));
        const diff = unhealthyCallsQuery(e, node(e.to), g.failed);
        const query = { q: callsQuery(node(e.from), node(e.to), inUse), ...(diff && { diff }) };
        return e.now.calls > 0 ? countedHref('/explore', query, g) : rangeHref('/explore', query, fixedRange(g.beforeStart, g.start));
      },
      time: g,
    };
  }, [g, scopes, range.name]);
}
