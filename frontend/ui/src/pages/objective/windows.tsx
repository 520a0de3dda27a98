import type { Objective, ObjectiveWindow } from '../../api/objectives';
import { Count } from '../../components/doors';
import { clockRange, formatNumber } from '../../model/figures';
import { serviceSubject, type ServiceSubject } from '../../model/subject';
import { fixedRange } from '../../model/time-range';
import { failedCondition, ofOperation, ofService, quote, spanset } from '../../model/traceql';

export const subjectOf = (o: Objective): ServiceSubject => serviceSubject({ name: o.service }, o.normalizedOperation ?? o.operation);

/** Returns TraceQL for the calls of an objective that meet some further conditions. If it counts requests, the
 * server selects those of its service. */
const callsOf = (o: Objective, ...more: string[]): string => spanset(
  o.requests ? '' : ofService(o.service),
  o.operation ? `name = ${quote(o.operation)}` : '',
  o.normalizedOperation ? ofOperation(o.normalizedOperation) : '',
  o.kinds?.length ? `(${o.kinds.map((kind) => `kind = ${kind}`).join(' || ')})` : '',
  ...more,
);

/** The calls of an objective in the windows of its alerts, and in its whole window. */
export function Windows({ of: o }: { of: Objective }) {
  if (!o.total?.calls) return null;
  const windows = [...(o.windows ?? []).filter((w) => w.window !== o.window), o.total];
  const until = Date.parse(o.until ?? '');
  const failed = failedCondition(false);
  // The server knows which spans are requests, and which of those have failed.
  const requests = o.requests ? { service: o.service, incoming: 'true' } : undefined;
  const columns: [title: string, of: 'calls' | 'failed' | 'slow', what: string, q: string][] = [['Calls', 'calls', 'calls', callsOf(o)]];
  if (!o.ignoreErrors) columns.push(['Errors', 'failed', o.requests ? 'calls' : 'calls with an error status', o.requests ? callsOf(o) : callsOf(o, failed)]);
  if (o.fasterThanSeconds) columns.push(['Slow', 'slow', 'slow calls', callsOf(o, `duration >= ${Math.round(o.fasterThanSeconds * 1e9)}ns`, o.ignoreErrors || o.requests ? '' : `!(${failed})`)]);
  const count = (w: ObjectiveWindow, of: 'calls' | 'failed' | 'slow', what: string, q: string) => {
    const only = requests && of === 'slow' && !o.ignoreErrors ? { ...requests, exceptFailed: 'true' } : requests;
    const time = { start: Date.parse(w.from), end: until };
    return <Count n={w[of]} of={{ subject: subjectOf(o), q, only, what, time, failed: o.requests && of === 'failed' }} params={{ environment: o.environment ?? '' }} range={fixedRange(time.start, time.end)} />;
  };
  return (
    <section class="panel" aria-label="Burn rate">
      <div class="panel-head"><h2>Burn rate</h2><p class="headline">At 1, the error budget lasts exactly {o.window}.</p></div>
      <div class="figures-frame">
        <table class="figures">
          <thead>
            <tr><th scope="col">In the last</th><th scope="col">Time</th>{[...columns.map(([title]) => title), 'Burn rate'].map((title) => <th key={title} scope="col" class="number">{title}</th>)}</tr>
          </thead>
          <tbody>
            {windows.map((w) => (
              <tr key={w.window}>
                <th scope="row">{w.window}{w.incomplete && <span class="quiet" title={w.incomplete}> (incomplete)</span>}</th>
                <td class="quiet">{clockRange(Date.parse(w.from), until)}</td>
                {columns.map(([title, of, what, q]) => <td key={title} class="number">{count(w, of, what, q)}</td>)}
                <td class={`number ${w.burnRate > 1 ? 'bad' : ''}`}>{formatNumber(w.burnRate)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}
