import { useEffect } from 'preact/hooks';
import { getIncidents } from '../../api/incidents';
import { hidesIncidents, warningsOf } from '../../api/lacks';
import { useCached } from '../../api/use-cached';
import { useNamespaces } from '../../state/namespaces';
import { useChosenRange, useRange } from '../../state/range';
import { navigate, setQuery, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { LacksBanner } from '../../components/lacks-banner';
import { Message } from '../../components/message';
import { incidentHref } from '../../components/overview/finding-links';
import { HiddenNote } from '../../components/overview/hidden-note';
import { useRefreshing } from '../../components/use-refreshing';
import { useTitle } from '../../components/use-title';
import type { History, Incident } from '../../model/answers';
import { present } from '../../model/clock';
import { byUrgency } from '../../model/findings';
import { plural } from '../../model/format';
import { endOf, withRecent } from '../../model/incidents';
import { rangeParams, rangeQuery, type TimeRange } from '../../model/time-range';
import { IncidentTable } from './table';

/** The limits of the local day of a time. */
function dayOf(at: number): { from: number; to: number } {
  const d = new Date(at);
  const midnight = (days: number): number => new Date(d.getFullYear(), d.getMonth(), d.getDate() + days).getTime();
  return { from: midnight(0), to: midnight(1) };
}

const ongoing = 'Ongoing';

/** The ongoing incidents, and the others by day. Earlier releases link here with the ID of one, or with a day such as 2026-03-04. */
export default function FindingsPage() {
  const { query } = useLocation();
  const id = query.get('id');
  const day = new Date(`${query.get('day')}T00:00`).getTime();
  useEffect(() => {
    if (id) navigate(incidentHref(id), { replace: true });
    else if (day > 0) setQuery({ day: '', ...rangeQuery({ ...dayOf(day), lookback: '' }) });
  }, [id, day]);
  return id || day > 0 ? null : <Past />;
}

function Past() {
  const filter = useLocation().query.get('filter') ?? '';
  const range = useChosenRange();
  const { version } = useRange();
  const namespaces = useNamespaces();
  const params = { ...(range && rangeParams(range)), ...(namespaces && { namespaces }), environment: '' };
  // Without a range the last hour is examined, because other pages show an incident before it is stored.
  const examined = useCached(`incidents of ${range?.name} ${namespaces}`, version, (signal) =>
    getIncidents({ start: new Date(present() - 3600e3).toISOString(), ...params, examine: 'true' }, signal));
  // Examining the gaps of the record can take seconds, so the stored incidents are shown meanwhile.
  const stored = useCached(`stored incidents of ${range?.name} ${namespaces}`, version, (signal) => getIncidents(params, signal));
  const [first, second] = [stored, examined].map((got) => (got.state === 'loaded' ? got.answer.value : undefined));
  const history = range ? second ?? first : first && withRecent(first, second);
  useTitle('Incidents');
  useRefreshing(examined.stale || examined.state === 'loading' ? 0 : 60_000);
  return (
    <div class="page past">
      <div class="page-head">
        <h1>Incidents</h1>
        {range && !range.lookback && <p class="quiet">As of now. Other pages show them as of the end of the time range.</p>}
        <input class="select" type="search" aria-label="Filter incidents" placeholder="Filter" value={filter} onInput={(e) => setQuery({ filter: e.currentTarget.value })} />
      </div>
      <Answered of={range || first ? examined : stored} what={first ? 'the incidents that are not stored' : 'incidents'}>{() => null}</Answered>
      {history && <Days history={history} filter={filter.trim().toLowerCase()} range={range} />}
    </div>
  );
}

function Days({ history: h, filter, range }: { history: History; filter: string; range?: TimeRange }) {
  const days = new Map<string, Incident[]>();
  for (const i of h.incidents.filter(({ finding: f }) => `${f.title} ${f.summary} ${f.lines?.impact} ${f.lines?.cause} ${f.service} ${f.severity}`.toLowerCase().includes(filter))) {
    const day = !endOf(i) ? ongoing : new Date(i.since).toLocaleDateString('en-GB', { weekday: 'long', day: 'numeric', month: 'long', year: 'numeric' });
    days.set(day, [...(days.get(day) ?? []), i]);
  }
  const warnings = warningsOf(h, ['unrecorded']); // the page examines those gaps next
  const mayHide = warnings.some(hidesIncidents);
  const kept = h.retention >= 2 * 86400 ? plural(Math.floor(h.retention / 86400), 'day') : plural(Math.ceil(h.retention / 3600), 'hour');
  return (
    <>
      <LacksBanner what="The list is incomplete" lacks={warnings} />
      <HiddenNote incidents={h.hidden} />
      {days.size === 0 && (
        <Message title={mayHide ? 'No incidents are listed, but some may be missing' : 'No stored incidents match'}>
          {h.retention > 0 && !mayHide && 'A new incident is stored within a few minutes. '}
          {!range && 'Choose a time range to detect older ones that are not stored, such as in imported spans.'}
        </Message>
      )}
      {[...days].sort(([a], [b]) => Number(b === ongoing) - Number(a === ongoing)).map(([day, list]) => (
        <section key={day} class="panel" aria-label={day}>
          <div class="panel-head"><h2>{day}</h2></div>
          <IncidentTable incidents={day === ongoing ? list.toSorted((a, b) => byUrgency(a.finding, b.finding)) : list} />
        </section>
      ))}
      <p class="quiet">
        {h.more ? `${plural(h.more, 'earlier or minor incident')} not shown: choose a time range. ` : ''}
        {h.retention > 0 ? `Incidents are kept for ${kept}` : 'Incidents are not kept (limits.findings.retention)'}
        {h.notify ? ', and sent as alerts.' : '. To have them sent as alerts, set limits.findings.notify.'}
      </p>
    </>
  );
}
