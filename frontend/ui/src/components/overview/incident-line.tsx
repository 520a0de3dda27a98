import type { Incident, Review } from '../../api/incidents';
import { severalEnvironments } from '../../app/environments';
import { useStore } from '../../app/store';
import { inEnvironment, timeWords } from '../../model/alerts';
import { clockTime } from '../../model/figures';
import { incidentTone, withNames } from '../../model/findings';
import { clockTicks, endOf, reviewWords } from '../../model/incidents';
import { incidentHref } from './finding-links';
import { Muted } from './muted';

/** One row for each incident, with a bar for its time between from and to. */
export function IncidentLine({ incidents, from, to }: { incidents: Incident[]; from: number; to: number }) {
  const entries = incidents.map((i) => ({ ...i, until: endOf(i) }));
  const several = useStore(severalEnvironments) || new Set(entries.map((e) => e.finding.environment)).size > 1;
  const percent = (at: number): number => 100 * Math.min(Math.max((at - from) / (to - from), 0), 1);
  return (
    <div class="incident-line">
      <div class="incident-row" aria-hidden="true">
        <div class="incident-axis">
          {clockTicks(from, to, 5).map((at) => <span key={at} style={{ left: `${percent(at)}%` }}>{clockTime(at, false, to - 1)}</span>)}
        </div>
      </div>
      <ol>
        {entries.map(({ finding: f, id, since, until, review, tenant }) => (
          <li key={`${tenant} ${id} ${since}`} class={`incident-row ${review?.status === 'dismissed' ? 'over' : incidentTone(f, until)}`}>
            <p>
              <a href={incidentHref(id, tenant)}>{withNames(f)}</a>{' '}
              <span class="quiet">
                {timeWords(since, until)} · {f.severity}{several && <bdi>{inEnvironment(f.environment)}</bdi>}{tenant && <> · <bdi>{tenant}</bdi></>}
              </span>{' '}
              <ReviewTag of={review} /> {!until && !tenant && <Muted by={f.mutes} />}
            </p>
            <div class="incident-track" aria-hidden="true">
              <i style={{ left: `min(${percent(since)}%, 100% - 4px)`, width: `${percent(until ?? Date.now()) - percent(since)}%` }} />
            </div>
          </li>
        ))}
      </ol>
    </div>
  );
}

export function ReviewTag({ of }: { of?: Review }) {
  return of ? <span class="review-tag">{reviewWords[of.status]}{of.by && <> by <bdi>{of.by}</bdi></>}</span> : null;
}
