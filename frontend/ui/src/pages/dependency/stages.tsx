import type { StageName } from '../../api/graph';
import type { Dependency, Stage } from '../../api/statements';
import { countedHref } from '../../state/range';
import { Count, subjectHref } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { ServiceName } from '../../components/service-name';
import { formatPercent, formatPercentile, formatSeconds } from '../../model/figures';
import { nodeSubject, serviceSubject } from '../../model/subject';
import { Examples } from './examples';

const stageWords: Record<StageName, string> = { pool: 'pool', dns: 'DNS lookup', connect: 'connect', tls: 'TLS handshake', part: 'part of a call' };

/** The spans that are no calls themselves. */
export function Stages({ of: d }: { of: Dependency }) {
  const stages = d.stages ?? [];
  return (
    <>
      <Table of={d} title="Waiting for a connection" rows={stages.filter((s) => s.stage !== 'part')}
        note="These spans are not calls. A pool's wait includes its connects, so the rows must not be added up. Spans that do not name their peer are among the operations of their service." />
      <Table of={d} title="Parts of calls" rows={stages.filter((s) => s.stage === 'part')}
        note="These spans prepare a statement or read its result. They are not counted as further calls." />
    </>
  );
}

function Table({ of: d, title, rows, note }: { of: Dependency; title: string; rows: Stage[]; note: string }) {
  if (rows.length === 0) return null;
  const isEstimate = rows.some((s) => s.now.estimatedFrom);
  return (
    <section class="panel" aria-label={title}>
      <div class="panel-head">
        <h2>{title}</h2>
        <Estimated from={isEstimate ? rows.reduce((sum, s) => sum + (s.now.estimatedFrom ?? s.now.calls), 0) : 0} />
      </div>
      <div class="figures-frame">
        <table class="figures stages">
          <thead>
            <tr>
              <th scope="col">Caller</th><th scope="col">Spans</th>
              {['Count', 'Errors', 'Total time', 'p50', 'p95', 'p95 before'].map((h) => <th key={h} scope="col" class="number">{h}</th>)}
              <th scope="col">Examples</th>
            </tr>
          </thead>
          <tbody>{rows.map((s) => <Row key={s.query} of={s} counted={d} />)}</tbody>
        </table>
      </div>
      <p class="dependency-note quiet">{note}</p>
    </section>
  );
}

function Row({ of: s, counted }: { of: Stage; counted: Dependency }) {
  const service = { name: s.service, serviceNamespace: s.serviceNamespace };
  const { now, before } = s;
  const spans = { subject: nodeSubject(counted.node), q: s.query, what: `${s.operation} in ${s.service}`, time: counted };
  return (
    <tr>
      <th scope="row"><div class="row-name"><a href={subjectHref(serviceSubject(service))}><ServiceName {...service} /></a></div></th>
      <td>
        <div class="row-name">
          <a class="cut" title="Explore these spans" href={countedHref('/explore', { q: s.query }, counted)}><bdi>{s.operation}</bdi></a>
          <span class="quiet kind">{stageWords[s.stage]}</span>
        </div>
      </td>
      <td class="number"><Count n={now.calls} of={spans} /></td>
      <td class={`number ${now.errors > 0 && counted.node.trouble?.includes('failing') ? 'bad' : ''}`}><Count n={now.errors} of={{ ...spans, failed: true }} />{now.errors > 0 && ` (${formatPercent(now.errors / now.calls)})`}</td>
      <td class="number">{formatSeconds(now.total)}</td>
      <td class="number">{formatPercentile(now.p50)}</td>
      <td class="number">{formatPercentile(now.p95)}</td>
      <td class="number quiet">{before ? formatPercentile(before.p95) : '–'}</td>
      <td><Examples list={s.examples} /></td>
    </tr>
  );
}
