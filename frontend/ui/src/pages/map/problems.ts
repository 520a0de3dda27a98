import type { Finding } from '../../model/answers';
import { concerns, wordsOf } from '../../model/findings';
import { isCause, missingFrom, noCalls, problemOf, withEndedSlowdown, worstProblem, type Known } from '../../model/health';
import type { Graph, GraphEdge, GraphNode } from '../../model/service-map';
import { serviceLabel, serviceOfNode } from '../../model/services';

export const markedNode = (n: GraphNode, known: Known): GraphNode =>
  (n.kind === 'user' ? n : { ...withEndedSlowdown(n, known, serviceOfNode(n)), problem: problemOf(known, serviceOfNode(n)) });

/** Reports whether the calls of an edge show an incident further down. One that outlasts the range causes no trouble. */
function shows({ trouble, ended, now }: GraphEdge, f: Finding): boolean {
  if (trouble) return true;
  const last = ended?.filter((e) => (e.trouble === 'failing') === (f.kind === 'errors')).at(-1);
  if (last && last.until < f.since) return false;
  return f.kind === 'errors' ? now.errors > 0 : wordsOf(f).word === 'slow' && now.p95 > (f.before + f.now) / 2;
}

/** Adds the silent services. Marks the nodes that have a problem, and the edges along which an incident spreads. */
export function markedGraph(g: Graph, known: Known): Graph {
  const silent = missingFrom(g.nodes.map(serviceOfNode), known)
    .map((s): GraphNode => ({ ...s, name: serviceLabel(s), peer: s.serviceNamespace ? s.name : undefined, kind: 'service', now: noCalls }));
  const nodes = [...g.nodes, ...silent].map((n) => markedNode(n, known));
  const marked = new Map(nodes.filter((n) => n.problem).map((n) => [n.name, serviceOfNode(n)]));
  // The same graph is not laid out again.
  if (marked.size === 0 && g.nodes.every((n, i) => n.ended === nodes[i].ended)) return g;
  const users = g.nodes.find((n) => n.kind === 'user')?.name;
  const edges = g.edges.map((e) => {
    const from = marked.get(e.from);
    const to = marked.get(e.to);
    if (to && e.from === users) return { ...e, problem: worstProblem(known, [], known.open.filter((f) => concerns(f, to) && shows(e, f))) };
    if (!from || !to) return e;
    const ofCaller = known.open.filter((f) => concerns(f, from));
    const passed = ofCaller.filter((f) => concerns(f, to) && !isCause(f, to) && !isCause(f, from) && shows(e, f));
    return { ...e, problem: worstProblem(known, ofCaller.filter((f) => isCause(f, to)), passed) };
  });
  return { ...g, nodes, edges };
}
