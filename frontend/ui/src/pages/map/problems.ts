import type { Graph, GraphNode } from '../../api/graph';
import { concerns } from '../../model/findings';
import { incidentProblem, isCause, problemOf, type Known } from '../../model/health';
import { serviceOfNode } from '../../model/services';

export const markedNode = (n: GraphNode, known: Known): GraphNode => (n.kind === 'user' ? n : { ...n, problem: problemOf(known, serviceOfNode(n)) });

/** Marks the nodes that have a problem, the edges from an incident's affected callers to its cause, and the troubled
 * edges between those callers. */
export function markedGraph(g: Graph, known: Known): Graph {
  const nodes = g.nodes.map((n) => markedNode(n, known));
  const marked = new Map(nodes.filter((n) => n.problem).map((n) => [n.name, serviceOfNode(n)]));
  // The same graph is not laid out again.
  if (marked.size === 0) return g;
  const edges = g.edges.map((e) => {
    const from = marked.get(e.from);
    const to = marked.get(e.to);
    const incident = from && to && known.open.find((f) => concerns(f, from) && (isCause(f, to) || (e.trouble && concerns(f, to))));
    return incident ? { ...e, problem: incidentProblem(incident) } : e;
  });
  return { ...g, nodes, edges };
}
