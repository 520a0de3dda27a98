import { useCached } from '../../api/use-cached';
import { getVersions, type Version, type Versions } from '../../api/versions';
import { countedHref, type ShownRange } from '../../state/range';
import { Answered } from '../../components/answered';
import { Count, ErrorShare, OtherOutcomes } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { ReleaseVerdict } from '../../components/verdict';
import { UnlessHidden } from '../../components/hidden';
import type { CountedSpans } from '../../model/counted';
import { environmentWords, noEnvironment } from '../../model/environments';
import { busiestOf, clockTime, formatCallsIn, formatPercentile } from '../../model/figures';
import { inService, type ServiceID } from '../../model/services';
import { serviceSubject } from '../../model/subject';
import { ofVersion, spanset } from '../../model/traceql';

interface Props {
  service: ServiceID;
  /** The condition for all spans of the service, once that is known. */
  spans?: string;
  operation?: string;
}

/** The versions of a service, each with its release check. On the page of an operation, they are still those of the service. */
export function VersionsPanel({ service, spans, operation, range }: Props & { range: ShownRange }) {
  const got = useCached(`versions ${range.name} ${JSON.stringify(service)}`, range.version, (signal) => getVersions(range, service, signal));
  return (
    <section class="panel" aria-label="Versions">
      <div class="panel-head"><h2>Versions</h2><p class="quiet">The columns cover the time range{operation !== undefined && ', and the whole service'}</p>{got.state === 'loaded' && <Estimated from={got.answer.value.estimatedFrom} />}</div>
      <Answered of={got} what="versions">{(all) => <List service={service} spans={spans} all={all} range={range} />}</Answered>
    </section>
  );
}

/** Each check reads up to two hours of spans. */
const mostChecked = 10;

const named = (version: string): string => version || 'none';

function List({ service, spans = inService(service), all, range }: Props & { all: Versions; range: ShownRange }) {
  if (all.versions.every((v) => v.name === '')) return <p class="nothing"><UnlessHidden what="versions">No spans with <code>service.version</code> in this time range.</UnlessHidden></p>;
  // Each environment has its own versions. The links of a row then select its environment.
  const environments = [...new Set(all.versions.map((v) => v.environment))];
  const placeOf = (v: Version): Record<string, string> => (environments.length > 1 ? { environment: v.environment ?? noEnvironment } : {});
  const rows = environments.flatMap((name) => all.versions.filter((v) => v.environment === name).reverse());
  const busiest = busiestOf(rows);
  const checked = rows.filter((v) => v.name && v.against !== undefined).sort((a, b) => b.first - a.first).slice(0, mostChecked);
  const releaseOf = (v: Version) => ({ service, version: v.name, ...placeOf(v), since: v.first, until: v.last + all.step });
  const callsIn = (v: Version): CountedSpans =>
    ({ subject: serviceSubject(service), q: v.query, what: `calls of version ${named(v.name)}`, time: all });
  const seen = (v: Version): string =>
    [v.first > all.start + 2 * all.step && `since ${clockTime(v.first)}`, v.last < all.end - 4 * all.step && `until ${clockTime(v.last + all.step)}`].filter(Boolean).join(' ');
  return (
    <div class="figures-frame">
      <table class="figures versions">
        <thead><tr><th scope="col">Version</th>{['Calls', 'Errors', 'p50', 'p95'].map((t) => <th key={t} scope="col" class="number">{t}</th>)}</tr></thead>
        {rows.map((v) => (
          <tbody key={JSON.stringify([v.environment, v.name])}>
            <tr>
              <th scope="row">
                <div class="row-name">
                  <a class="cut" href={countedHref('/explore', { ...placeOf(v), q: spanset(spans), diff: spanset(ofVersion(v)) }, all)}><bdi>{named(v.name)}</bdi></a>
                  {environments.length > 1 && <span class="tag"><bdi>{environmentWords(v.environment ?? noEnvironment)}</bdi></span>}
                  <span class="quiet kind">{seen(v)}</span>
                </div>
              </th>
              <td class="number"><Count n={v.calls} of={callsIn(v)} params={placeOf(v)}>{formatCallsIn(v, busiest)}</Count></td>
              <td class="number"><ErrorShare of={v} spans={callsIn(v)} params={placeOf(v)} /><OtherOutcomes of={v} spans={callsIn(v)} params={placeOf(v)} /></td>
              {[formatPercentile(v.p50), formatPercentile(v.p95)].map((f, i) => <td key={i} class="number">{f}</td>)}
            </tr>
            {checked.includes(v) && <tr class="checked"><td colSpan={5}><ReleaseVerdict of={releaseOf(v)} range={range} isOneOfMany /></td></tr>}
          </tbody>
        ))}
      </table>
      {(all.shortened || all.omitted) && (
        <p class="nothing">{all.shortened && `Since ${clockTime(all.start)}: versions are not available for a longer range. `}{all.omitted ? `${all.omitted} ${environments.length > 1 ? 'more' : 'intermediate'} versions are left out.` : ''}</p>
      )}
    </div>
  );
}
