import { getFiring, type Episode } from '../../api/alerts';
import { useCached } from '../../api/use-cached';
import { rangeHref, type ShownRange } from '../../app/range';
import { currentEnvironment, href } from '../../app/router';
import { labelWords, timeWords, titleOf, withoutSlower } from '../../model/alerts';
import { Icon } from '../icon';

/** The number of alerts shown. The Alerts page has all. */
const first = 5;

/** Lists the alerts that fire now, whatever the time range. It renders nothing if there are none. */
export function Firing({ range, service, operation }: { range: ShownRange; service?: string; operation?: string }) {
  const got = useCached(`firing ${JSON.stringify([service])}`, range.version, (signal) => getFiring(service, currentEnvironment(), signal));
  // A frontend of an earlier release does not have the route.
  if (got.state === 'failed' && got.error.status !== 404) return <p class="quiet">Firing alerts cannot be shown. {got.error.message}</p>;
  if (got.state !== 'loaded') return null;
  const { alerts, omitted = 0 } = got.answer.value;
  const list = withoutSlower(alerts, (a) => a.since).filter((a) => operation === undefined || a.operation === operation);
  if (list.length === 0) return null;
  const more = Math.max(0, list.length - first) + (operation === undefined ? omitted : 0);
  return (
    <section class="panel firing" aria-label="Firing alerts">
      <ul>
        {list.slice(0, first).map((a, i) => (
          <li key={i}>
            <Icon name="bell" />
            <p>
              <a class="firing-name" href={a.labels.objective === a.rule ? href('/objective', { name: a.rule }) : href('/alerts', { filter: a.rule })}><bdi>{titleOf(a)}</bdi></a>{' '}
              <span class="quiet">{a.labels.severity && <><bdi>{a.labels.severity}</bdi>, </>}firing {timeWords(a.since)}</span>{' '}
              <EpisodeWords of={a} />
            </p>
            {service === undefined && a.services && <a href={rangeHref('/service', { name: a.services[0], ...(a.environment && { environment: a.environment }) })}>Service</a>}
            <TracesLink of={a} />
          </li>
        ))}
      </ul>
      {more > 0 && <a class="firing-more" href={rangeHref('/alerts')}>{more} more firing</a>}
    </section>
  );
}

/** The summary and labels of an alert. */
export function EpisodeWords({ of }: { of: Episode }) {
  return (
    <>
      <bdi>{of.summary ?? of.description}</bdi>{' '}
      {labelWords(of.labels).map((l) => <bdi key={l} class="alert-label">{l}</bdi>)}
      {of.erased && <span class="quiet">A deletion has removed its labels.</span>}
    </>
  );
}

/** The link selects the alert's environment. If the alert has none, it selects all, as the rule did. */
export function TracesLink({ of }: { of: Episode }) {
  if (!of.search) return null;
  return <a href={href('/search', { environment: '', ...Object.fromEntries(new URLSearchParams(of.search)) })}>Traces</a>;
}
