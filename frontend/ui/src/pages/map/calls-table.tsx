import { Fragment } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { Ended, IncidentFigure } from '../../components/overview/rows-table';
import { useGradual } from '../../components/use-gradual';
import { edgeSpans } from '../../model/counted';
import { busiestOf } from '../../model/figures';
import { groupDigits } from '../../model/format';
import type { GraphEdge } from '../../model/service-map';
import type { Links } from './links';
import { FailedStage, Figure, NodeName } from './node-name';
import { beforeText, figures, toneOf, toneOfFigure, toneOfTrouble } from './words';

const atOnce = 30;

/** The edges of the map as a table, in their order. */
export function CallsTable({ edges, links }: { edges: GraphEdge[]; links: Links }) {
  const [most, setMost] = useState(atOnce);
  const busiest = useMemo(() => busiestOf(edges.map((e) => e.now)), [edges]);
  const rows = useMemo(() => edges.slice(0, most).map((e) => <Row key={JSON.stringify([e.from, e.to])} edge={e} busiest={busiest} links={links} />), [edges, links, most]);
  return (
    <section class="panel" aria-labelledby="map-calls">
      <div class="panel-head">
        <h2 id="map-calls">Calls between services</h2>
        <span class="quiet">Unhealthy edges come first, then the busiest. Duration is measured at the caller, and errors count at either end.</span>
      </div>
      <div class="figures-frame">
        <table class="figures map-table" aria-labelledby="map-calls">
          <thead>
            <tr>
              <th scope="col">Caller</th><th scope="col">Callee</th><th scope="col">State</th>
              {figures.map((f) => (
                <Fragment key={f.name}>
                  <th scope="col" class="number">{f.name}</th>
                  <th scope="col" class="before"><span class="sr-only">{f.name} </span>before</th>
                </Fragment>
              ))}
              <th scope="col"><span class="sr-only">Links</span></th>
            </tr>
          </thead>
          <tbody>{useGradual(rows, 6)}</tbody>
        </table>
      </div>
      {edges.length > most && (
        <p class="map-more">
          <button type="button" class="button" onClick={() => setMost(most + 100)}>Show more</button>
          <span class="quiet">{groupDigits(most)} of {groupDigits(edges.length)}</span>
        </p>
      )}
    </section>
  );
}

function Row({ edge: e, busiest, links }: { edge: GraphEdge; busiest: number; links: Links }) {
  const spans = edgeSpans(links.node(e.from), links.node(e.to), links.time);
  const end = (name: string) => <a href={links.centre(name)} title={name}><NodeName node={links.node(name)} /></a>;
  return (
    <tr>
      <td>{end(e.from)}</td>
      <td>{end(e.to)}{e.failedStage && <p><a href={links.open(links.node(e.to))}><FailedStage of={e} /></a></p>}</td>
      <td>{e.trouble?.map((t) => <span key={t} class={`map-state ${toneOfTrouble(e, t)}`}>{t}</span>)}{e.problem && !e.trouble && <span class={`map-state ${toneOf(e)}`}>incident</span>}{e.new && <span class="map-state">new</span>} <IncidentFigure of={e.problem} /><Ended of={e} /></td>
      {figures.map((f) => (
        <Fragment key={f.name}>
          <td class={`number ${toneOfFigure(e, f) ?? ''}`}><Figure figure={f} of={e} spans={spans} busiest={busiest} /></td>
          <td class="before">{beforeText(f, e, busiest)}</td>
        </Fragment>
      ))}
      <td>
        <a href={links.calls(e)} aria-label={`Calls from ${e.from} to ${e.to}`}>Calls</a>
      </td>
    </tr>
  );
}
