import type { Findings } from '../../api/findings';
import { getIncidents, type Review } from '../../api/incidents';
import { useCached } from '../../api/use-cached';
import { severalEnvironments } from '../../app/environments';
import type { ShownRange } from '../../app/range';
import { setQuery, useLocation } from '../../app/router';
import { useStore } from '../../app/store';
import { inEnvironment, timeWords } from '../../model/alerts';
import { clockTime } from '../../model/figures';
import { clockTicks, lineEntries, reviewWords, type LineEntry } from '../../model/incidents';
import { firstCards, withNames } from '../../model/findings';
import { plural } from '../../model/format';
import { rangeParams } from '../../model/time-range';
import { incidentHref } from './finding-links';

/** The number of incidents shown initially, and the most that an answer of findings has. */
const first = 6;
const mostFindings = 20;

/** The incidents of the page's time range. It renders nothing if it would only repeat the cards of ongoing ones. */
export function IncidentsOfRange({ found, range }: { found: Findings; range: ShownRange }) {
  const showsAll = useLocation().query.get('incidents') === 'all';
  const isCut = found.findings.length >= mostFindings;
  const history = useCached(`incidents of ${range.name} ${isCut}`, range.version, async (signal) =>
    (isCut ? getIncidents({ ...rangeParams(range), examine: 'true' }, signal) : { value: null, incomplete: null }));
  const stored = history.state === 'loaded' ? history.answer.value : null;
  const entries = lineEntries(found, stored?.incidents ?? []);
  if (entries.length <= firstCards && entries.every((e) => !e.until && e.review?.status !== 'dismissed')) return null;
  const shown = showsAll ? entries : entries.slice(0, first);
  return (
    <section class="panel" aria-label="Time line">
      <div class="panel-head">
        <h2>{isCut && (!stored || stored.more) ? 'At least ' : ''}{plural(entries.length, 'incident')}</h2>
        {entries.length > first && (
          <button type="button" class="button" aria-expanded={showsAll} onClick={() => setQuery({ incidents: showsAll ? '' : 'all' })}>
            {showsAll ? 'Only the most harmful' : `Show all, not only the ${first} most harmful`}
          </button>
        )}
      </div>
      <IncidentLine entries={shown.toSorted((a, b) => a.since - b.since)} from={range.from} to={range.to} />
    </section>
  );
}

/** One row for each incident, with a bar for its time between from and to. */
export function IncidentLine({ entries, from, to }: { entries: LineEntry[]; from: number; to: number }) {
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
          <li key={`${tenant} ${id} ${since}`} class={`incident-row ${review?.status === 'dismissed' ? 'dismissed' : f.severity}`}>
            <p>
              <a href={incidentHref(id, tenant)}>{withNames(f)}</a>{' '}
              <span class="quiet">
                {timeWords(since, until)} · {f.severity}{several && <bdi>{inEnvironment(f.environment)}</bdi>}{tenant && <> · <bdi>{tenant}</bdi></>}
              </span>{' '}
              <ReviewTag of={review} />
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
