import { severalEnvironments } from '../../state/environments';
import { useStore } from '../../state/store';
import { Cause, Lines, Severity } from '../../components/overview/finding-lines';
import { incidentHref } from '../../components/overview/finding-links';
import { Muted } from '../../components/overview/muted';
import { ReviewTag } from '../../components/overview/review-tag';
import { inEnvironment, lengthWords } from '../../model/alerts';
import type { Incident } from '../../model/answers';
import { present } from '../../model/clock';
import { clockTime } from '../../model/figures';
import { failedRequests, incidentTone, withNames } from '../../model/findings';
import { axisOf, clockTicks, endOf } from '../../model/incidents';

/** One row for each incident, with a bar for its time. An open one has its three lines, and any other its cause. */
export function IncidentTable({ incidents }: { incidents: Incident[] }) {
  const several = useStore(severalEnvironments) || new Set(incidents.map((i) => i.finding.environment)).size > 1;
  const now = present();
  const { from, to } = axisOf(incidents, now);
  const percent = (at: number): number => 100 * (at - from) / (to - from);
  const row = (i: Incident) => {
    const { finding: f, since, review, tenant } = i;
    const end = endOf(i);
    const isDismissed = review?.status === 'dismissed';
    return (
      <tr key={`${tenant} ${i.id} ${since}`} class={`incident-row ${isDismissed ? 'over' : incidentTone(f, end)}`}>
        <td><Severity of={f} end={end} /></td>
        <th scope="row">
          <p class="finding-line">
            <a href={incidentHref(i.id, tenant)} title={withNames(f)}><span>{withNames(f)}</span></a>{' '}
            <span class="quiet">{several && <bdi>{inEnvironment(f.environment)}</bdi>}{tenant && <> · <bdi>{tenant}</bdi></>}</span>{' '}
            <ReviewTag of={review} /> {!end && !tenant && <Muted by={f.mutes} />}
          </p>
          {end || isDismissed ? <Cause of={f} /> : <Lines of={f} />}
        </th>
        <td class="number">{clockTime(since, false, end ? since : now)}</td>
        <td class="number">{lengthWords((end ?? now) - since)}</td>
        <td class="number incident-failed">{failedRequests(f)}</td>
        <td class="incident-time">
          <div class="incident-track"><i style={{ left: `${percent(since)}%`, width: `${percent(end ?? now) - percent(since)}%` }} /></div>
        </td>
      </tr>
    );
  };
  return (
    <table class="figures incident-table">
      <thead>
        <tr>
          <th>Severity</th><th>Incident</th><th class="number">Start</th><th class="number">Duration</th><th class="number">Failed requests</th>
          <th class="incident-time">
            <span class="sr-only">Time</span>
            <div class="incident-axis" aria-hidden="true">
              {clockTicks(from, to, 3).map((at) => <span key={at} style={{ left: `${percent(at)}%` }}>{clockTime(at, false, to - 1)}</span>)}
            </div>
          </th>
        </tr>
      </thead>
      <tbody>{incidents.map(row)}</tbody>
    </table>
  );
}
