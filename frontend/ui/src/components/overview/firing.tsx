import { rangeHref } from '../../state/range';
import { currentLocation, href } from '../../state/router';
import { labelWords, measuredWords, timeWords, titleOf } from '../../model/alerts';
import type { Episode } from '../../model/answers';
import { Icon } from '../icon';
import { Muted } from './muted';

/** The number of alerts shown. The Alerts page has all. */
const first = 5;

/** Lists firing alerts. It renders nothing if there are none. */
export function Firing({ list, omitted = 0 }: { list: Episode[]; omitted?: number }) {
  if (list.length === 0) return null;
  const more = Math.max(0, list.length - first) + omitted;
  return (
    <ul class="firing">
      {list.slice(0, first).map((a, i) => (
        <li key={i}>
          <Icon name="bell" />
          <p>
            <a class="firing-name" href={a.labels.objective === a.rule ? href('/objective', { name: a.rule }) : href('/alerts', { filter: a.rule })}><bdi>{titleOf(a)}</bdi></a>{' '}
            <EpisodeWords of={a} />{' '}
            <span class="quiet">· firing {timeWords(a.since)}{a.labels.severity && <> · <bdi>{a.labels.severity}</bdi></>}</span>{' '}
            <Muted by={a.mutes} />
          </p>
          {a.services && a.services[0] !== currentLocation().query.get('name') && <a href={rangeHref('/service', { name: a.services[0], ...(a.environment && { environment: a.environment }) })}>Service</a>}
          <TracesLink of={a} />
        </li>
      ))}
      {more > 0 && <li><a href={rangeHref('/alerts')}>{more} more firing</a></li>}
    </ul>
  );
}

const outcomeWords = {
  vanished: 'It had no more calls', unchecked: 'Its calls could not be read', edited: 'Its rule was changed', removed: 'Its rule was deleted', withdrawn: 'Spans were deleted',
};

/** The summary and labels of an alert. */
export function EpisodeWords({ of }: { of: Episode }) {
  const measured = measuredWords(of);
  return (
    <>
      <bdi>{measured ? [measured, of.summary].filter(Boolean).join(' · ') : of.summary ?? of.description}</bdi>{' '}
      {labelWords(of.labels).filter((l) => !measured?.startsWith(`${l} `)).map((l) => <bdi key={l} class="alert-label">{l}</bdi>)}
      {of.outcome && <span class="quiet">{outcomeWords[of.outcome]}, so it may not have recovered. </span>}
      {of.erased && <span class="quiet">A deletion has removed its labels.</span>}
    </>
  );
}

/** The link selects the alert's environment. If the alert has none, it selects all, as the rule did. */
export function TracesLink({ of }: { of: Episode }) {
  if (!of.search) return null;
  return <a href={href('/search', { environment: '', ...Object.fromEntries(new URLSearchParams(of.search)) })}>Traces</a>;
}
