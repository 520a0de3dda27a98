import type { Lag } from '../../api/statements';
import { alertHref } from '../../components/alert-link';
import { Count, subjectHref } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { ServiceName } from '../../components/service-name';
import { TimeChart } from '../../components/time-chart';
import { edgeSpans } from '../../model/counted';
import { formatSeconds } from '../../model/figures';
import { groupDigits, plural } from '../../model/format';
import type { GraphNode } from '../../model/service-map';
import { serviceSubject } from '../../model/subject';
import type { Counted } from '../../model/time-range';
import { Examples } from './examples';

/** Shows how long messages wait in a queue. consumed is the number of messages that the map counts. */
export function LagPanel({ queue, time, lag, consumed }: { queue: GraphNode; time: Counted; lag: Lag; consumed: number }) {
  const { now, before, lines } = lag;
  return (
    <section class="panel" aria-label="Lag">
      <div class="panel-head">
        <h2>Lag from send to process</h2>
        {now.calls > 0 && <p class="headline">p50 {formatSeconds(now.p50)}, p95 {formatSeconds(now.p95)}{before && <span class="quiet"> (p95 before: {formatSeconds(before.p95)})</span>}</p>}
        <Estimated from={now.estimatedFrom} />
        {/* No query measures the lag. */}
        <a class="next" href={alertHref({ of: 'dependency', name: queue.peer ?? queue.name, kind: 'queue' }, 'backlog')}>Create alert on a growing backlog</a>
      </div>
      {now.calls === 0 ? (
        <p class="nothing">{lag.missing ?? (consumed > 0 ? 'The lag of no message was measured.' : 'No messages were consumed in this time range.')}</p>
      ) : (
        <div class="panels">
          {lines && <TimeChart label="Lag over time" start={lines.start} step={lines.step} format={formatSeconds}
            lines={[{ name: 'p95', values: lines.p95, color: 'var(--warn)' }, { name: 'p50', values: lines.p50, color: 'var(--accent)' }]} />}
          <div class="figures-frame">
            <table class="figures">
              <thead><tr><th scope="col">Consumer</th>{['Messages', 'p50', 'p95'].map((h) => <th key={h} scope="col" class="number">{h}</th>)}<th scope="col">Examples</th></tr></thead>
              <tbody>
                {lag.consumers.map((c, i) => {
                  const service = { name: c.service, serviceNamespace: c.serviceNamespace };
                  return (
                    <tr key={i}>
                      <th scope="row"><div class="row-name"><a href={subjectHref(serviceSubject(service))}><ServiceName {...service} /></a></div></th>
                      <td class="number"><Count n={c.now.calls} of={{ ...edgeSpans(queue, { ...service, kind: 'service' }, time), about: now.calls !== consumed }} /></td>
                      <td class="number">{formatSeconds(c.now.p50)}</td>
                      <td class="number">{formatSeconds(c.now.p95)}</td>
                      <td><Examples list={c.examples} /></td>
                    </tr>
                  );
                })}
              </tbody>
            </table>
          </div>
        </div>
      )}
      {now.calls > 0 && now.calls + (lag.held ?? 0) < consumed * (now.estimatedFrom ? 0.8 : 1) && (
        <p class="dependency-note quiet">The lag covers {groupDigits(now.calls)} of {plural(consumed, 'consumed message')}. The spans that sent the others were not found.</p>
      )}
      {lag.held && <p class="dependency-note quiet">The lag leaves out {plural(lag.held, 'run')} that the queue seems to have held back: retries, delayed jobs, or jobs of a low priority.</p>}
      {lag.skewed && <p class="dependency-note quiet">The clocks differ: {plural(lag.skewed, 'message')} arrived before being sent, and the lag counts that as 0.</p>}
    </section>
  );
}
