import { getIncidents } from '../../api/incidents';
import { useCached } from '../../api/use-cached';
import { useRange } from '../../state/range';
import { currentEnvironment } from '../../state/router';
import { Answered } from '../../components/answered';
import { Cause } from '../../components/overview/finding-lines';
import { incidentHref } from '../../components/overview/finding-links';
import { FindingBadge } from '../../components/overview/finding-verdict';
import { ReviewTag } from '../../components/overview/review-tag';
import { Muted } from '../../components/overview/muted';
import { inEnvironment, timeWords } from '../../model/alerts';
import type { History } from '../../model/answers';
import { byUrgency, concerns, withNames } from '../../model/findings';
import { incidentConditions } from '../../model/mutes';
import type { ServiceID } from '../../model/services';
import { MuteButton } from './mute';
import { Receivers } from './receivers';
import { State } from './row';

/** Loads the incidents whose alerts fire, the most urgent first: all, or those of a service or a dependency in the
 * selected environment. count includes stalled detection. */
export function useIncidentAlerts(of?: ServiceID) {
  const params: Record<string, string> = of ? { service: of.name, environment: currentEnvironment() } : {};
  const got = useCached(`firing incidents ${JSON.stringify(params)}`, useRange().version, (signal) =>
    getIncidents({ firing: 'true', environment: '', ...params }, signal));
  const all: Partial<History> = got.state === 'loaded' ? got.answer.value : {};
  // The server selects by the name alone.
  const list = (all.incidents ?? []).filter((i) => of?.serviceNamespace === undefined || concerns(i.finding, of)).sort((a, b) => byUrgency(a.finding, b.finding));
  const more = all.more ?? 0;
  return { got, list, more, stalled: all.stalled, count: list.length + more + (all.stalled ? 1 : 0) };
}

export type IncidentAlerts = ReturnType<typeof useIncidentAlerts>;

/** Lists the alerts that Clew fires without a rule. It renders nothing if there are none. */
export function IncidentAlertsPanel({ of: { got, list, more, stalled } }: { of: IncidentAlerts }) {
  if (got.state === 'failed') return <Answered of={got} what="the alerts of incidents">{() => null}</Answered>;
  if (got.state === 'loading') return <p class="findings-progress" aria-busy="true"><span class="spinner" />Looking for incidents…</p>;
  if (list.length === 0 && !stalled) return null;
  return (
    <section class="panel notifications" aria-label="Alerts of incidents">
      <div class="panel-head"><h2>Alerts of incidents</h2>{more > 0 && <p class="quiet">{more} more are not shown.</p>}</div>
      <ul>
        {stalled && <li><State of="firing" /><div><b>Incident detection has stalled</b><p><Receivers delivery={stalled} /></p></div></li>}
        {list.map(({ finding: f, id, tenant, notified, since, review, delivery }) => (
          <li key={`${tenant} ${id}`}>
            <State of="firing" />
            <div>
              <p>
                <a class="firing-name" href={incidentHref(id, tenant)}>{withNames(f)}</a>{' '}
                {!tenant && <><FindingBadge of={f} /> <Muted by={f.mutes} /></>} <ReviewTag of={review} />
              </p>
              <Cause of={f} />
              <p>
                <span class="quiet">firing {timeWords(notified ?? since)} · {f.severity}<bdi>{inEnvironment(f.environment)}{tenant && ` · ${tenant}`}</bdi>{delivery && ' ·'}</span>{' '}
                <Receivers delivery={delivery} />
              </p>
            </div>
            {!tenant && <MuteButton of={incidentConditions(f)} mutes={f.mutes} />}
          </li>
        ))}
      </ul>
    </section>
  );
}
