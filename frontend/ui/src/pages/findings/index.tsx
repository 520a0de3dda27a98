import { getIncidents, type History, type Incident } from '../../api/incidents';
import { useCached } from '../../api/use-cached';
import { rangeHref, useRange } from '../../app/range';
import { href, setQuery, useLocation } from '../../app/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { Message } from '../../components/message';
import { useRefreshing } from '../../components/use-refreshing';
import { useTitle } from '../../components/use-title';
import { clockTime } from '../../model/figures';
import { plural } from '../../model/format';
import { serviceParams } from '../../model/services';
import { fixedRange, rangeParams } from '../../model/time-range';

const reasons = {
  deletion: 'Its details were removed because data of this tenant was deleted.',
  namespaces: 'Its details are hidden because they involve namespaces that you may not see.',
  size: 'Its details were too large to keep.',
};

/** The limits of a day such as 2026-03-04 in the local time zone, or nothing for any other text. */
function dayParams(day: string): Record<string, string> {
  const start = new Date(`${day}T00:00`);
  if (!(start.getTime() > 0)) return {};
  return rangeParams({ from: start.getTime(), to: new Date(start.getFullYear(), start.getMonth(), start.getDate() + 1).getTime() });
}

/** The page of stored findings. With an ID, as in the link of an alert, it shows only that one. */
export default function FindingsPage() {
  const { query } = useLocation();
  const [id, day, filter] = ['id', 'day', 'filter'].map((name) => query.get(name) ?? '');
  const got = useCached(`incidents ${JSON.stringify([id, day])}`, useRange().version, (signal) => getIncidents(id ? { id } : dayParams(day), signal));
  useTitle('Past findings');
  useRefreshing(got.stale ? 0 : 60_000);
  return (
    <div class="page past">
      <div class="page-head">
        <h1>{id ? 'Finding' : 'Past findings'}</h1>
        {id ? <a href={href('/findings')}>All past findings</a> : (
          <>
            <input class="select" type="date" aria-label="Day" value={day} onChange={(e) => setQuery({ day: e.currentTarget.value })} />
            <input class="select" type="search" aria-label="Filter findings" placeholder="Filter" value={filter} onInput={(e) => setQuery({ filter: e.currentTarget.value })} />
          </>
        )}
      </div>
      <Answered of={got} what="past findings">{(h) => <Days history={h} id={id} filter={filter.trim().toLowerCase()} />}</Answered>
    </div>
  );
}

function Days({ history: h, id, filter }: { history: History; id: string; filter: string }) {
  const days = new Map<string, Incident[]>();
  for (const i of h.incidents.filter(({ finding: f }) => `${f.title} ${f.summary} ${f.service} ${f.severity}`.toLowerCase().includes(filter))) {
    const day = new Date(i.since).toLocaleDateString('en-GB', { weekday: 'long', day: 'numeric', month: 'long', year: 'numeric' });
    days.set(day, [...(days.get(day) ?? []), i]);
  }
  const kept = h.retention >= 2 * 86400 ? plural(Math.floor(h.retention / 86400), 'day') : plural(Math.ceil(h.retention / 3600), 'hour');
  return (
    <>
      {h.incomplete && <Banner>The list is incomplete: {h.incomplete}.</Banner>}
      {days.size === 0 && (
        <Message title={id ? 'No such finding' : 'No stored findings match'}>
          {id ? 'It has expired, was deleted, or is in a namespace that you may not see.' : 'A new finding is stored within a few minutes.'}
        </Message>
      )}
      {[...days].map(([day, list]) => (
        <section key={day} class="past-day" aria-label={day}>
          <h2>{day}</h2>
          {list.map((i) => <Entry key={`${i.tenant} ${i.id}`} incident={i} />)}
        </section>
      ))}
      <p class="quiet">
        {h.more ? `${plural(h.more, 'earlier finding')} not shown: choose a day. ` : ''}
        {h.retention > 0 ? `Findings are kept for ${kept}` : 'Findings are not kept (limits.findings.retention)'}
        {h.notify ? ', and sent as alerts.' : '. To have them sent as alerts, set limits.findings.notify.'}
      </p>
    </>
  );
}

function Entry({ incident: i }: { incident: Incident }) {
  const f = i.finding;
  const end = i.until ?? Date.now();
  const around = fixedRange(i.since - 15 * 60e3, Math.min(end + 5 * 60e3, Date.now()));
  return (
    <article class={`finding ${i.until ? 'over' : ''}`}>
      <div class="finding-words">
        <h3><a href={href('/findings', { id: i.id })}><bdi>{f.title}</bdi></a></h3>
        <p class="quiet">
          <b>{i.until ? `Resolved: ${clockTime(i.since)} to ${clockTime(i.until)}` : `Open since ${clockTime(i.since)}`}</b> · {f.severity}
          {i.tenant && <> · <bdi>{i.tenant}</bdi></>}{i.notified && ` · alert opened at ${clockTime(i.notified)}`}
        </p>
        {i.reduced ? <p class="quiet">{reasons[i.reduced]}</p> : <p>{!f.until && `As of ${clockTime(i.seen)}: `}<bdi>{f.summary}</bdi></p>}
      </div>
      <div class="next-steps">
        <a href={rangeHref('/services', {}, around)}>All services at that time</a>
        {f.service && <a href={rangeHref('/service', serviceParams({ name: f.service, serviceNamespace: f.serviceNamespace }, 'name'), around)}><bdi>{f.service}</bdi> at that time</a>}
        {f.query && <a href={rangeHref('/explore', { q: f.query }, around)}>Its calls</a>}
        {f.example && <a href={href('/trace/' + f.example.traceId, { span: f.example.spanId })}>An example trace</a>}
      </div>
    </article>
  );
}
