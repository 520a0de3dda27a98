import { useEffect, useMemo } from 'preact/hooks';
import { getBreakdown, type Breakdown } from '../../api/breakdown';
import { useCached } from '../../api/use-cached';
import { getVersions, useCheck, type Versions } from '../../api/versions';
import { rangeHref, useRange, type ShownRange } from '../../state/range';
import { href, navigate, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { Loading } from '../../components/message';
import { useTitle } from '../../components/use-title';
import { Verdict, VerdictPanel } from '../../components/verdict';
import type { Release } from '../../model/release';
import type { ServiceID } from '../../model/services';
import type { TabProps } from '../../model/subject';
import { rangeWords } from '../../model/time-range';
import '../../styles/breakdown.css';
import '../../styles/subject.css';
import { readView, requestOf, versionNames, withVersions, type View } from './address';
import { Controls } from './controls';
import { Differences, Patterns } from './findings';
import { Graphs } from './graphs';
import { sceneOf } from './parts';
import { PathsTable } from './table';
import { buildPaths } from './tree';

/** The breakdown of the spans of a TraceQL query. An address with a service is that of its tab in earlier releases,
 * and selects spans of every kind. */
export default function BreakdownPage() {
  const { query } = useLocation();
  const hasMoved = Boolean(query.get('service'));
  useTitle('Breakdown');
  useEffect(() => {
    if (!hasMoved) return;
    const rest = [...query].filter(([name, value]) => name !== 'service' && (value || name === 'serviceNamespace'));
    navigate(href('/service', new URLSearchParams([['name', query.get('service')!], ['tab', 'breakdown'], ['allSpans', 'true'], ...rest])), { replace: true });
  }, [query]);
  if (hasMoved) return null;
  return <div class="page"><header class="page-head"><h1>Breakdown</h1></header><BreakdownTab /></div>;
}

/** Shows where the time of many requests goes, and how two selections differ. */
export function BreakdownTab(of: TabProps) {
  const range = useRange();
  const asked = readView(useLocation().query, of);
  const versions = useVersions(asked.compare === 'version' ? asked.service : undefined, range);
  const all = versions.state === 'loaded' ? versions.answer.value : null;
  const known = all?.versions ?? [];
  const release = all ? releaseOf(asked, all) : undefined;
  const checked = useCheck(release, range);
  const view = withVersions(asked, known, (checked.state === 'loaded' && checked.answer.value) || undefined);
  const awaitsCheck = asked.compare === 'version' && [versions.state, checked.state].includes('loading');
  const request = requestOf(view, range);
  return (
    <div class="subject-tab breakdown">
      <Controls view={view} versions={versionNames(known)} />
      {release && <VerdictPanel><Answered of={checked} what="the release check">{(check) => check && <Verdict check={check} />}</Answered></VerdictPanel>}
      {awaitsCheck ? !release && <Loading what="the versions" />
        : request ? <Result view={view} request={request} range={range} />
        : view.compare === 'version' ? <Answered of={versions} what="the versions">{() => <p class="panel nothing">This service has fewer than two versions in this time range: {rangeWords(range)}.</p>}</Answered>
        : <p class="panel nothing">Enter a TraceQL query, or open an operation of <a href={rangeHref('/services')}>a service</a> and click Breakdown.</p>}
    </div>
  );
}

/** Returns the release that a view compares, unless the service has no versions. */
function releaseOf(asked: View, { versions, step }: Versions): Release | undefined {
  const { service, version } = withVersions(asked, versions);
  if (!service || !version) return undefined;
  const ends = versions.filter((v) => v.name === version).map((v) => v.last + step);
  const baseline = asked.baselineVersion === version ? '' : asked.baselineVersion;
  return { service, version, baseline, until: Math.max(0, ...ends) };
}

const useVersions = (service: ServiceID | undefined, range: ShownRange) =>
  useCached<Versions | null>(`versions ${range.name} ${JSON.stringify(service)}`, range.version, async (signal) =>
    (service ? getVersions(range, service, signal) : { value: null, incomplete: null }));

function Result({ view, request, range }: { view: View; request: Record<string, string>; range: ShownRange }) {
  // A relative range keeps its key while it advances.
  const key = JSON.stringify({ ...request, start: range.name, end: '', baselineStart: view.compare, baselineEnd: view.before, checked: Boolean(view.check?.baseline) });
  const loaded = useCached(`breakdown ${key}`, range.version, (signal) => getBreakdown(request, signal));
  return <Answered of={loaded} what="the breakdown">{(breakdown) => <Panels view={view} breakdown={breakdown} range={range} />}</Answered>;
}

function Panels({ view, breakdown, range }: { view: View; breakdown: Breakdown; range: ShownRange }) {
  const paths = useMemo(() => buildPaths(breakdown.nodes), [breakdown]);
  const scene = sceneOf(view, breakdown, paths);
  const { sides } = scene;
  if (sides.length === 0 && !breakdown.selection.tooLarge) return <p class="panel nothing">No spans match in this time range: {rangeWords(range)}.</p>;
  return (
    <>
      {scene.compared && <Differences scene={scene} />}
      <Graphs scene={scene} />
      {sides.length > 0 && <><Patterns scene={scene} /><PathsTable scene={scene} /></>}
    </>
  );
}
