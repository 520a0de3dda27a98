import { useState } from 'preact/hooks';
import { subjectHref } from '../../components/doors';
import { Ended, ProblemTag } from '../../components/overview/rows-table';
import { busiestOf } from '../../model/figures';
import type { GraphEdge, GraphNode } from '../../model/service-map';
import { nodeSubject } from '../../model/subject';
import { endedBriefly } from '../../model/trouble';
import { otherPeers } from './calls';
import type { Links } from './links';
import { FailedStage, Figure, MainFigures, NodeName } from './node-name';
import { beforeText, figures, healthWords, kindWords, mainFigures, toneOf, toneOfFigure, toneOfTrouble } from './words';

/** The number of callers or callees shown initially. */
const atOnce = 12;

interface Props {
  node: GraphNode;
  /** The node's incoming and outgoing edges, most urgent first. */
  edges: GraphEdge[];
  links: Links;
}

/** One node in the middle, its callers left and its callees right. */
export function Around({ node, edges, links }: Props) {
  return (
    <div class="panel map-around">
      <Centre node={node} links={links} />
      <Side side="callers" title="Called by" none="No incoming calls." edges={edges.filter((e) => e.to === node.name)} links={links} />
      <Side side="callees" title="Calls" none="No outgoing calls." edges={edges.filter((e) => e.from === node.name)} links={links} />
      <p class="quiet map-around-key">Each edge shows calls, errors and p95 as the caller sees them, with the previous period below the line. A service shows the numbers of its requests.</p>
    </div>
  );
}

function Centre({ node, links }: { node: GraphNode; links: Links }) {
  const subject = nodeSubject(node);
  return (
    <section class={`map-centre ${toneOf(node)}`} aria-labelledby="map-centre">
      <h2 id="map-centre" title={node.name}><NodeName node={node} /></h2>
      <p class="quiet">
        {kindWords[node.kind]}
        {node.namespace && <> in <a href={links.namespace(node.namespace)}><bdi>{node.namespace}</bdi></a></>}
        {node.trouble?.map((t) => <span key={t} class={`map-state ${toneOfTrouble(node, t)}`}>{t}</span>)}
      </p>
      <p><ProblemTag of={node.problem} /> <Ended of={node} /></p>
      {node.failedStage && <p><FailedStage of={node} /></p>}
      {(node.peer ?? node.name) === otherPeers && <p class="quiet">The rarely called peers of services that have too many to count each.</p>}
      {(node.now.calls > 0 || node.before) && (
        <table>
          <thead><tr><td /><th scope="col">time range</th><th scope="col">before</th></tr></thead>
          <tbody>
            {figures.map((f) => (
              <tr key={f.name}>
                <th scope="row">{f.name}</th>
                <td class={toneOfFigure(node, f)}><Figure figure={f} of={node} spans={subject && { subject, time: links.time }} /></td>
                <td class="quiet">{beforeText(f, node)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {subject && (
        <div class="map-centre-links">
          <a href={subjectHref(subject)}>Overview</a>
          <a href={subjectHref(subject, 'breakdown')}>Breakdown</a>
          <a href={subjectHref(subject, 'errors')}>Errors</a>
        </div>
      )}
    </section>
  );
}

function Side({ side, title, none, edges, links }: { side: 'callers' | 'callees'; title: string; none: string; edges: GraphEdge[]; links: Links }) {
  const [most, setMost] = useState(atOnce);
  const shown = edges.slice(0, most);
  const busiest = busiestOf(edges.map((e) => e.now));
  return (
    <section class={`map-side ${side}`} aria-labelledby={`map-${side}`}>
      <h2 id={`map-${side}`}>{title}</h2>
      {edges.length === 0 ? <p class="quiet">{none}</p> : (
        <div class="map-fan">
          <ul>
            {shown.map((e) => {
              const other = links.node(side === 'callers' ? e.from : e.to);
              return (
                <li key={other.name} class={toneOf(e)}>
                  <a class={`map-box ${other.kind} ${toneOf(other)}`} href={links.open(other)} title={`${other.name}: ${healthWords(other)}`}>
                    <NodeName node={other} />
                    <bdi class="quiet" aria-hidden={!other.namespace}>{endedBriefly(other) || other.namespace || kindWords[other.kind]}</bdi>
                  </a>
                  <a class="map-wire" href={links.calls(e)} title="Explore these calls">
                    <span class="sr-only">Explore the calls from {e.from} to {e.to}: {healthWords(e)}</span>
                    <MainFigures of={e} busiest={busiest} />
                    <span class="map-figures quiet" aria-hidden="true">
                      {e.before ? mainFigures.map((f) => <span key={f.name}>{beforeText(f, e, busiest)}</span>) : e.new && <span class="map-state">new</span>}
                    </span>
                  </a>
                </li>
              );
            })}
          </ul>
          <svg viewBox={`0 0 1 ${shown.length}`} preserveAspectRatio="none" aria-hidden="true">
            {shown.map((e, i) => <path key={i} class={toneOf(e)} d={`M0 ${i + 0.5}C.6 ${i + 0.5} .3 ${shown.length / 2} 1 ${shown.length / 2}`} />).reverse()}
          </svg>
        </div>
      )}
      {edges.length > most && <button type="button" class="button" onClick={() => setMost(most + 2 * atOnce)}>More of the {edges.length} {side}</button>}
    </section>
  );
}
