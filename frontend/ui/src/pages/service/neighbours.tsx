import type { ComponentChildren } from 'preact';
import { getGraph } from '../../api/graph';
import { useConfirmed } from '../../api/use-confirmed';
import { rangeHref, type ShownRange } from '../../state/range';
import { Answered } from '../../components/answered';
import { Count, ErrorShare, OtherOutcomes, subjectHref } from '../../components/doors';
import { Ended, ProblemTag } from '../../components/overview/rows-table';
import { ServiceName } from '../../components/service-name';
import { useVisibleRows } from '../../components/use-visible-rows';
import { edgeSpans } from '../../model/counted';
import { busiestOf, formatCallsBefore, formatCallsIn, formatPercent, formatPercentile } from '../../model/figures';
import { byProblem, type Known } from '../../model/health';
import type { Graph, GraphEdge, GraphNode } from '../../model/service-map';
import { serviceOfNode, type ServiceID } from '../../model/services';
import { nodeSubject } from '../../model/subject';
import { marksFigure } from '../../model/trouble';
import { FailedStage } from '../map/node-name';
import { markedGraph } from '../map/problems';

/** Lists the service's callers and callees. */
export function Neighbours({ service, known, range }: { service: ServiceID; known: Known; range: ShownRange }) {
  const graph = useConfirmed(`neighbours ${range.name} ${service.name}`, range.version, (signal, examine) => getGraph(range, service.name, signal, '', examine));
  const edgesOf = (g: Graph, end: 'from' | 'to'): GraphEdge[] => {
    const own = g.nodes.filter((n) => n.kind === 'service' && serviceOfNode(n).name === service.name
      && (n.serviceNamespace === undefined || n.serviceNamespace === (service.serviceNamespace ?? n.serviceNamespace)));
    return g.edges.filter((e) => own.some((n) => n.name === e[end]));
  };
  return (
    <>
      {([['Callers', 'to', 'from'], ['Callees', 'from', 'to']] as const).map(([title, own, other]) => (
        <section key={title} class="panel" aria-label={title}>
          <div class="panel-head"><h2>{title}</h2><p class="quiet">As the caller sees them</p></div>
          <Answered of={graph} what={title.toLowerCase()}>{(g) => <Edges graph={g} edges={edgesOf(markedGraph(g, known), own)} other={other} />}</Answered>
        </section>
      ))}
    </>
  );
}

function Edges({ graph, edges, other }: { graph: Graph; edges: GraphEdge[]; other: 'from' | 'to' }) {
  const [shown, end] = useVisibleRows(edges.length);
  if (edges.length === 0) return <p class="nothing">None in this time range.</p>;
  const nodes = new Map(graph.nodes.map((n) => [n.name, n]));
  const busiest = busiestOf(edges.map((e) => e.now));
  const sorted = edges.toSorted((a, b) => byProblem(a, b) || (b.trouble?.length ?? 0) - (a.trouble?.length ?? 0) || b.now.calls - a.now.calls);
  return (
    <div class="figures-frame">
      <table class="figures">
        <thead><tr><th scope="col">Name</th><th scope="col" class="number">Calls</th><th scope="col" class="number">Errors</th><th scope="col" class="number">p95</th></tr></thead>
        <tbody>
          {sorted.slice(0, shown).map((e) => {
            const { [other]: name, from, to, now, problem } = e;
            // A change within the time range must not pass for the figure of an incident.
            const before = problem ? undefined : e.before;
            const spans = edgeSpans(nodes.get(from)!, nodes.get(to)!, graph);
            return (
              <tr key={`${from}\n${to}`}>
                <th scope="row"><NodeLink node={nodes.get(name)!} /><ProblemTag of={problem} /><Ended of={e} /> <FailedStage of={e} /></th>
                <Figure now={<Count n={now.calls} of={spans}>{formatCallsIn(now, busiest)}</Count>} was={marksFigure(e, 'gone') && (before ? formatCallsBefore(before, now, busiest) : '')} />
                <Figure now={<ErrorShare of={now} spans={spans} />} was={now.calls > 0 && marksFigure(e, 'failing') && (before ? formatPercent(before.errors / before.calls) : '')}>
                  <OtherOutcomes of={now} spans={spans} />
                </Figure>
                <Figure now={now.p95 > 0 ? formatPercentile(now.p95) : '–'} was={marksFigure(e, 'slower') && (before ? formatPercentile(before.p95) : '')} />
              </tr>
            );
          })}
        </tbody>
      </table>
      <div ref={end} />
    </div>
  );
}

function NodeLink({ node }: { node: GraphNode }) {
  const subject = nodeSubject(node);
  if (subject?.of === 'service') return <div class="row-name"><a href={subjectHref(subject)}><ServiceName {...subject.service} /></a></div>;
  const to = subject ? subjectHref(subject) : rangeHref('/map', { service: node.name });
  return <div class="row-name"><a class="cut" href={to}><bdi>{node.name}</bdi></a><span class="quiet kind">{node.kind}</span></div>;
}

/** was is a string only if the metric is unhealthy. It holds the previous period's value, if there is one. */
function Figure({ now, was, children }: { now: ComponentChildren; was?: string | false; children?: ComponentChildren }) {
  return <td class="number">{was && <span class="quiet">{was} → </span>}<span class={typeof was === 'string' ? 'bad' : ''}>{now}</span>{children}</td>;
}
