import { useCached } from '../../api/use-cached';
import { getVersions, type Version, type Versions } from '../../api/versions';
import { countedHref, type ShownRange } from '../../app/range';
import { Answered } from '../../components/answered';
import { Count, ErrorShare, OtherOutcomes, subjectHref } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { Changed } from '../../components/overview/rows-table';
import type { CountedSpans } from '../../model/counted';
import { environmentWords, noEnvironment } from '../../model/environments';
import { clockTime, formatNumber, formatSeconds } from '../../model/figures';
import { inService, type ServiceID } from '../../model/services';
import { serviceSubject } from '../../model/subject';
import { ofVersion, spanset } from '../../model/traceql';

interface Props {
  service: ServiceID;
  /** The condition for all spans of the service, once that is known. */
  spans?: string;
  operation?: string;
}

/** The versions of a service, and where each differs from the one before it. With an operation, only its differences are listed. */
export function VersionsPanel({ service, spans, operation, range }: Props & { range: ShownRange }) {
  const got = useCached(`versions ${range.name} ${JSON.stringify(service)}`, range.version, (signal) => getVersions(range, service, signal));
  return (
    <section class="panel" aria-label="Versions">
      <div class="panel-head"><h2 title="Each version is compared with the one that it replaced">Versions</h2>{operation !== undefined && <p class="quiet">The numbers cover the whole service</p>}{got.state === 'loaded' && <Estimated from={got.answer.value.estimatedFrom} />}</div>
      <Answered of={got} what="versions">{(all) => <List service={service} spans={spans} operation={operation} all={all} />}</Answered>
    </section>
  );
}

const named = (version: string): string => version || 'none';

function List({ service, spans = inService(service), operation, all }: Props & { all: Versions }) {
  if (all.versions.every((v) => v.name === '')) return <p class="nothing">No spans with <code>service.version</code> in this time range.</p>;
  const differencesOf = (v: Version) => v.differences.filter((d) => operation === undefined || d.name === operation);
  const none = operation === undefined ? ', no operation differs significantly.' : ', this operation is not among those that differ most.';
  // Each environment has its own versions. The links of a row then select its environment.
  const environments = [...new Set(all.versions.map((v) => v.environment))];
  const placeOf = (v: Version): Record<string, string> => (environments.length > 1 ? { environment: v.environment ?? noEnvironment } : {});
  const rows = environments.flatMap((name) => all.versions.filter((v) => v.environment === name).reverse());
  const callsIn = (v: Version): CountedSpans =>
    ({ subject: serviceSubject(service), q: v.query, what: `calls of version ${named(v.name)}`, time: all });
  const seen = (v: Version): string =>
    [v.first > all.start + 2 * all.step && `since ${clockTime(v.first)}`, v.last < all.end - 4 * all.step && `until ${clockTime(v.last + all.step)}`].filter(Boolean).join(' ');
  return (
    <div class="figures-frame">
      <table class="figures versions">
        <thead><tr><th scope="col">Version</th>{['Calls/s', 'Errors', 'p50', 'p95'].map((t) => <th key={t} scope="col" class="number">{t}</th>)}</tr></thead>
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
              <td class="number"><Count n={v.calls} of={callsIn(v)} params={placeOf(v)}>{formatNumber(v.rate)}</Count></td>
              <td class="number"><ErrorShare of={v} spans={callsIn(v)} params={placeOf(v)} /><OtherOutcomes of={v} spans={callsIn(v)} params={placeOf(v)} /></td>
              {[formatSeconds(v.p50), formatSeconds(v.p95)].map((f, i) => <td key={i} class="number">{f}</td>)}
            </tr>
            {v.against !== undefined && (
              <tr class="differences">
                <td colSpan={5}>
                  <span class="quiet">Compared with <bdi>{named(v.against)}</bdi>{differencesOf(v).length === 0 ? none : ':'}</span>
                  <ul>
                    {differencesOf(v).map((d) => (
                      <li key={d.kind + d.name}><a href={subjectHref(serviceSubject(service, d.name, d.kind), 'overview', placeOf(v))}><bdi>{d.name}</bdi></a> <Changed change={d} /></li>
                    ))}
                  </ul>
                </td>
              </tr>
            )}
          </tbody>
        ))}
      </table>
      {(all.shortened || all.omitted) && (
        <p class="nothing">{all.shortened && `Since ${clockTime(all.start)}: versions are not available for a longer range. `}{all.omitted ? `${all.omitted} ${environments.length > 1 ? 'more' : 'intermediate'} versions are left out.` : ''}</p>
      )}
    </div>
  );
}
