import { useMemo } from 'preact/hooks';
import { getOverview, type Overview } from '../../api/services';
import { useCached } from '../../api/use-cached';
import { useConfirmed } from '../../api/use-confirmed';
import { deployedWords, useDeployments, type Deployment } from '../../api/versions';
import { useNamespaces } from '../../state/namespaces';
import { rangeHref, refresh, useRange, type ShownRange } from '../../state/range';
import { currentEnvironment, setQuery, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { CountedTime } from '../../components/counted-time';
import { Estimated } from '../../components/estimated';
import { Loading, Message } from '../../components/message';
import { getSenders, NoSpansYet } from '../../components/no-spans';
import { Budget, objectiveHref, useObjectives } from '../../components/overview/budget';
import { Findings } from '../../components/overview/findings';
import { RowsTable } from '../../components/overview/rows-table';
import { useHealth } from '../../components/overview/use-health';
import { ServiceName } from '../../components/service-name';
import { useRefreshing } from '../../components/use-refreshing';
import { useTitle } from '../../components/use-title';
import { VersionBadge } from '../../components/verdict';
import { RolesNote } from '../../components/roles-note';
import { clockTime } from '../../model/figures';
import { groupDigits, plural } from '../../model/format';
import { withProblems, withSilent, type Known } from '../../model/health';
import { onlyClew, ownService } from '../../model/own-service';
import { serviceLabel, serviceParams, type ServiceID } from '../../model/services';
import { serviceSubject } from '../../model/subject';
import { fixedRange, rangeWords } from '../../model/time-range';

/** The start page: the findings, and the metrics of each service. */
export default function ServicesPage() {
  const range = useRange();
  const namespaces = useNamespaces();
  const overview = useConfirmed(`services ${range.name} ${namespaces}`, range.version, (signal, examine) => getOverview(range, undefined, signal, namespaces, examine));
  const marks = useDeployments(range);
  const found = useHealth(range, overview.state !== 'loading', undefined, namespaces);
  const empty = !namespaces && overview.state === 'loaded' && !overview.answer.incomplete && onlyClew(overview.answer.value.services.map((s) => s.name));
  useTitle('Services');
  useRefreshing(!range.lookback || overview.stale ? 0 : empty ? 2000 : 30_000);
  if (empty) return <><div class="page firing-alone"><Findings found={found} list={found.open} range={range} /></div><Nothing range={range} /></>;
  return (
    <div class="page">
      <h1 class="sr-only">Services</h1>
      <Findings found={found} range={range} marks={marks} givesAllClear />
      <RolesNote of={overview} />
      <Answered of={overview} what="services">{(o) => <List overview={o} known={found.known} range={range} marks={marks} />}</Answered>
    </div>
  );
}

function List({ overview, known, range, marks }: { overview: Overview; known: Known; range: ShownRange; marks: Deployment[] }) {
  const filter = useLocation().query.get('filter') ?? '';
  const namespaces = useNamespaces();
  const objectives = useObjectives(range);
  const all = useMemo(() => withSilent(overview.services, known), [overview, known]);
  const others = useMemo(() => all.filter((s) => s.name !== ownService), [all]);
  const rows = useMemo(() => withProblems(filter.trim() ? all : others, known).filter((s) => serviceLabel(s).toLowerCase().includes(filter.trim().toLowerCase())), [all, others, known, filter]);
  const marksOf = (service: string) => marks.filter((m) => m.service === service);
  const tightest = (service: string) => objectives.filter((o) => o.service === service).sort((a, b) => (a.budgetLeft ?? 1) - (b.budgetLeft ?? 1))[0];
  const compared = others.some((s) => s.before);
  return (
    <section class="panel" aria-label="Services">
      <div class="panel-head">
        <h2>{plural(others.length + (overview.omitted ?? 0), 'service')}</h2>
        <CountedTime of={overview} />
        <p class="quiet">
          {compared ? 'Changes are from the previous period.' : 'The previous period has too few spans to compare with.'}
          {overview.shortened && ` Since ${clockTime(overview.start)}: the time range exceeds this tenant’s limit.`}
          {overview.omitted ? ` The ${groupDigits(overview.omitted)} with the fewest calls are left out.` : ''}
        </p>
        <Estimated from={overview.estimatedFrom} />
        <input class="select filter" type="search" aria-label="Filter services" placeholder="Filter" value={filter} onInput={(e) => setQuery({ filter: e.currentTarget.value })} />
      </div>
      <RowsTable of="Service" rows={rows} points={overview} subject={(s) => serviceSubject(s)} marks={(s) => marksOf(s.name)} deps={[marks, objectives, range]}
        name={(s) => {
          const newest = marksOf(s.name).filter((m) => !m.attribute).at(-1);
          return (
            <div class="row-name">
              <a href={rangeHref('/service', serviceParams(s, 'name'))}><ServiceName name={s.name} serviceNamespace={s.serviceNamespace} /></a>
              {s.serviceNamespace === '' && <span class="quiet kind">no namespace</span>}
              {newest && <VersionBadge of={releaseOf(s, newest)}><bdi>{deployedWords(newest)}</bdi> since {clockTime(newest.at)}</VersionBadge>}
            </div>
          );
        }}
        more={objectives.length === 0 ? undefined : { title: 'Error budget', cell: (s) => tightest(s.name) && <a href={objectiveHref(tightest(s.name))}><Budget of={tightest(s.name)} /></a> }} />
      {rows.length === 0 && filter && <p class="nothing">No service has “<bdi>{filter}</bdi>” in its name.</p>}
      {all.length === 0 && namespaces && <p class="nothing">No service of <bdi>{namespaces}</bdi> has spans in this time range.</p>}
      {others.length < all.length && !filter && <OwnService />}
    </section>
  );
}

const releaseOf = (service: ServiceID, { version, environment, at }: Deployment) => ({ service, version, environment, since: at });

const OwnService = () => <p class="nothing">Clew traces itself: <a href={rangeHref('/service', { name: ownService })}>open its service page</a>.</p>;

/** The empty state: there are no spans at all, or none in this time range. */
function Nothing({ range }: { range: ShownRange }) {
  const all = useCached('senders', range.version, getSenders);
  if (all.state === 'loading') return <Loading what="services" />;
  if (all.state === 'loaded' && all.answer.value !== 'others') {
    return (
      <>
        <NoSpansYet again={refresh} />
        {all.answer.value === 'clew' && <OwnService />}
      </>
    );
  }
  return (
    <Message title="No spans in this time range">
      No service has sent spans that start in this range: {rangeWords(range)}.{currentEnvironment() && ' Only the selected environment counts.'}
      <div class="actions">
        {['24h', '14d'].filter((l) => l !== range.lookback).map((lookback) => {
          const wider = { ...fixedRange(0, 0), lookback };
          return <a key={lookback} class="button" href={rangeHref('/services', {}, wider)}>Show the {rangeWords(wider)}</a>;
        })}
      </div>
    </Message>
  );
}
