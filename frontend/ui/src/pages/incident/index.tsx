import { useEffect } from 'preact/hooks';
import { getRules } from '../../api/alerts';
import { getIncidents } from '../../api/incidents';
import { warningsOf } from '../../api/lacks';
import { useCached } from '../../api/use-cached';
import { getDeployments } from '../../api/versions';
import { useRange } from '../../state/range';
import { href, navigate, useLocation, type PageProps } from '../../state/router';
import { Answered } from '../../components/answered';
import { LacksBanner } from '../../components/lacks-banner';
import { CopyButton } from '../../components/copy-button';
import { Count, subjectHref } from '../../components/doors';
import { Message } from '../../components/message';
import { Lines, Severity } from '../../components/overview/finding-lines';
import { AffectedCallers, callLinks, environmentOf, incidentHref, Links, rangeAround, traceLinks } from '../../components/overview/finding-links';
import { IncidentVerdict } from '../../components/overview/finding-verdict';
import { FindingChart } from '../../components/overview/findings';
import { Muted } from '../../components/overview/muted';
import { ReviewTag } from '../../components/overview/review-tag';
import { useRefreshing } from '../../components/use-refreshing';
import { useTitle } from '../../components/use-title';
import { RolesNote } from '../../components/roles-note';
import type { Incident } from '../../model/answers';
import { clockRange, clockTime } from '../../model/figures';
import { incidentTone, withNames } from '../../model/findings';
import { endOf } from '../../model/incidents';
import { incidentConditions } from '../../model/mutes';
import { MuteButton } from '../alerts/mute';
import { IncidentCustomers } from './customers';
import { Difference, useDifference } from './difference';
import { caveatsOf, factsOf, quotesOf, scopeOf, type Fact } from './facts';
import { markdownOf, openParam } from './markdown';
import { ReviewButtons } from './review';
import { deploymentsOf, momentsOf, surroundings } from './timeline';

/** The page of one incident, whatever the time range and the environment. */
export default function IncidentPage({ params: { id } }: PageProps) {
  const tenant = useLocation().query.get('tenant');
  const got = useCached(`incident ${id}`, useRange().version, (signal) => getIncidents({ id, environment: '' }, signal));
  const incident = got.state === 'loaded' ? got.answer.value.incidents.find((i) => !tenant || !i.tenant || i.tenant === tenant) : undefined;
  useTitle(incident ? withNames(incident.finding) : 'Incident');
  useRefreshing(got.stale || !incident || incident.until ? 0 : 60_000);
  return (
    <div class="page incident">
      <Answered of={got} what="the incident">
        {(h) => (
          <>
            <LacksBanner what="This may be incomplete" lacks={warningsOf(h)} />
            <RolesNote of={got} />
            {incident ? <Details key={id} incident={incident} readOnly={h.readOnly} /> : (
              <Message title="No such incident">
                It has expired, was deleted, or is in a namespace that you may not see.
                <div class="actions"><a class="button" href={href('/incidents')}>All incidents</a></div>
              </Message>
            )}
          </>
        )}
      </Answered>
    </div>
  );
}

/** Loads the deployments and alerts around an incident. missing names what could not be loaded. */
function useTimeline(i: Incident, now: number) {
  const deployed = useCached(`deployments around ${i.id} ${i.tenant}`, String(now), (signal) => getDeployments(surroundings(i, now), signal, scopeOf(i)));
  const ruled = useCached('rules of incidents', String(now), async (signal) => (i.tenant ? { value: null, incomplete: null } : getRules(signal)));
  const marks = deployed.state === 'loaded' ? deploymentsOf(i, deployed.answer.value.deployments) : [];
  const rules = ruled.state === 'loaded' ? ruled.answer.value : null;
  const alerts = rules ? [...rules.rules.flatMap((r) => [...r.alerts, ...r.history]), ...rules.removed] : [];
  const missing = [
    deployed.state === 'failed' && `Deployments cannot be shown. ${deployed.error.message}`,
    ruled.state === 'failed' && `The alerts of rules cannot be shown. ${ruled.error.message}`,
  ].filter(Boolean).join(' ');
  return { marks, moments: momentsOf(i, marks, alerts, now), missing };
}

function Details({ incident: i, readOnly }: { incident: Incident; readOnly?: string }) {
  const f = i.finding;
  const now = Number(useRange().version);
  const { marks, moments, missing } = useTimeline(i, now);
  const difference = useDifference(i);
  const facts = factsOf(i);
  const end = endOf(i);
  const around = rangeAround(f, now);
  const breakdown = difference.hrefOf && !difference.ofFailures ? [{ text: 'Breakdown', key: 'breakdown', to: difference.hrefOf() }] : [];
  const links = [...traceLinks(f), ...callLinks(f, around), ...breakdown];
  const wanted = useLocation().query.get(openParam);
  const onward = links.find((l) => l.key === wanted)?.to;
  useEffect(() => {
    if (onward) navigate(onward, { replace: true });
  }, [onward]);
  // Mutes belong to one tenant.
  const isMutable = !end && !i.tenant;
  const door = ({ value, subject, page, callers, counted: spans }: Fact) => {
    if (callers) return <AffectedCallers of={f} range={around} />;
    const text = <bdi>{value ?? subject}</bdi>;
    if (spans) return <Count {...spans} params={environmentOf(f)} range={around}>{text}</Count>;
    return page ? <a href={subjectHref(page, 'overview', environmentOf(f), around)}>{text}</a> : text;
  };
  return (
    <>
      <header class="page-head">
        <h1>{withNames(f)}</h1>
        <ReviewButtons incident={i} readOnly={readOnly} />
        {isMutable && <MuteButton of={incidentConditions(f)} mutes={f.mutes} explains />}
        <CopyButton text={() => markdownOf(i, facts, moments, difference.changes, links)} what="the incident" caption="Copy as Markdown" />
      </header>
      <section class={`finding ${incidentTone(f, end)}`} aria-label="Summary">
        <div class="finding-words">
          <p>
            <b>{i.next ? <a href={incidentHref(i.next, i.tenant)}>Became worse</a> : end ? 'Ended' : 'Ongoing'}</b> · {end ? clockRange(i.since, end) : `since ${clockTime(i.since)}`}{i.tenant && <> · <bdi>{i.tenant}</bdi></>}{' '}
            <Severity of={f} end={end} /> <ReviewTag of={i.review} /> {isMutable && <Muted by={f.mutes} />}
          </p>
          <Lines of={f} range={around} />
          {caveatsOf(i).map((text) => <p key={text} class="quiet">{text}</p>)}
          {f.summary && (
            <details class="incident-details">
              <summary>Details</summary>
              <p>{withNames(f, f.summary)}</p>
              {quotesOf(f).map(([heading, text]) => (
                <div key={heading}>
                  <b>{heading}</b>
                  <div class="lines-to-copy"><pre dir="ltr">{text}</pre><CopyButton text={text} what={heading.toLowerCase()} /></div>
                </div>
              ))}
            </details>
          )}
        </div>
        <FindingChart finding={f} marks={marks} large />
        <Links list={links} />
      </section>
      <IncidentVerdict of={i} />
      <section class="panel incident-timeline" aria-label="Timeline">
        <h2>Timeline</h2>
        <ol>
          {moments.map((m, k) => (
            <li key={k}>
              <time class="quiet" dateTime={new Date(m.at).toISOString()}>{clockTime(m.at)}</time>{' '}
              <span>{m.what} {m.link ? <a href={incidentHref(m.link.id, i.tenant)}>{m.link.text}</a> : <b><bdi>{m.subject}</bdi></b>}</span>
            </li>
          ))}
        </ol>
        {missing && <p class="quiet">{missing}</p>}
      </section>
      <div class="panels">
        <section class="panel" aria-label="Numbers">
          <div class="panel-head"><h2>Numbers</h2>{!end && <p class="quiet">As of {clockTime(i.seen)}</p>}</div>
          <dl class="incident-facts">
            {facts.map((fact) => <div key={fact.name}><dt class="quiet">{fact.name}</dt><dd>{door(fact)}</dd></div>)}
          </dl>
        </section>
        {f.affected?.attribute && <IncidentCustomers of={i} />}
      </div>
      <Difference of={difference} />
    </>
  );
}
