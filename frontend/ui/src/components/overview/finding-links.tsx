import { Fragment } from 'preact';
import type { Finding } from '../../model/answers';
import { rangeHref } from '../../state/range';
import { currentEnvironment, currentLocation, href } from '../../state/router';
import { affectedCallers, blamedService, calmSince, isOfAllServices, nameInText, wordsOf } from '../../model/findings';
import { serviceSubject, type Subject } from '../../model/subject';
import { fixedRange, sinceStart, type TimeRange } from '../../model/time-range';
import { otherOperations } from '../../model/traceql';
import { findingAlertHref } from '../alert-link';
import { subjectHref } from '../doors';

export interface Link {
  text: string;
  to: string;
  /** Set if the address may have kilobytes of TraceQL. It names the link in a short address of the incident, so it must stay. */
  key?: string;
}

/** tenant is needed only while several are open. */
export const incidentHref = (id: string, tenant?: string): string => href(`/incident/${encodeURIComponent(id)}`, tenant ? { tenant } : {});

/** The parameter that selects the environment of a finding. A finding of the selected environment names none. */
export const environmentOf = (f: Finding): Record<string, string> => (f.environment ? { environment: f.environment } : {});

/** The time of a finding, and up to as much calm time before it. now is the end of an ongoing one. */
export function rangeAround(f: Finding, now: number): TimeRange {
  const to = f.until ?? now;
  return fixedRange(Math.max(f.since - Math.max(to - f.since, 5 * 60e3), calmSince(f)), to);
}

/** Links to the calls of a finding. */
export function callLinks(f: Finding, around: TimeRange): Link[] {
  if (!f.query) return [];
  const { word } = wordsOf(f);
  const linkTo = (text: string, key: string, query: Record<string, string>): Link => ({ text, key, to: rangeHref('/explore', { ...query, ...environmentOf(f) }, around) });
  if (!word) return [linkTo('Explore the calls', 'calls', { q: f.query })];
  // The selection repeats the query's conditions, which Explore already has in its query field.
  const repeated = f.query.replace(/( && span:environment = "[^"]*")? }$/, ' && ');
  const diff = f.selection.startsWith(repeated) ? `{ ${f.selection.slice(repeated.length)}` : f.selection;
  const links = [linkTo('Compare attributes', 'attributes', { q: f.query, diff })];
  if (word === 'failed') links.push({ text: 'View errors', key: 'errors', to: subjectHref(subjectOf(f), 'errors', environmentOf(f), around) });
  return links;
}

/** Links to the example traces of a finding. */
export function traceLinks(f: Finding): Link[] {
  const { example, normal } = f;
  if (!example) return normal ? [{ text: 'A trace from before', to: href(`/trace/${normal.traceId}`, { span: normal.spanId }) }] : [];
  const { word } = wordsOf(f);
  return [
    { text: word === 'slow' || word === 'failed' ? `A ${word} trace` : 'An example trace', to: href(`/trace/${example.traceId}`, { span: example.spanId }) },
    { text: 'Compare with a typical trace', to: href('/compare', { a: example.traceId, span: example.spanId, ...(normal && { b: normal.traceId, bSpan: normal.spanId }) }) },
  ];
}

/** The page that a finding is about: its dependency, or else the service or operation that it blames. */
export function subjectOf(f: Finding): Subject {
  if (f.dependency && !f.place && f.origin !== 'wait') return { of: 'dependency', name: f.dependency, kind: '' };
  return serviceSubject(blamedService(f), f.operation && f.operation !== otherOperations ? f.operation : undefined);
}

function isOpen(subject: Subject): boolean {
  const { path, query } = currentLocation();
  if (subject.of === 'dependency') return path === '/dependency';
  return path === '/service' && query.get('name') === subject.service.name && (query.get('operation') ?? undefined) === subject.operation;
}

/** The range of a card's links. A relative one stays, so that the next page refreshes too. */
export const cardRange = (f: Finding, shown: TimeRange): TimeRange => (shown.lookback ? shown : rangeAround(f, shown.to));

/** A finding as the links of its card take it. They select no environment, because all later pages would keep it.
 * They do replace a selected one that only suffers from the finding, and lacks its calls. */
export const onCard = (f: Finding): Finding => (currentEnvironment() ? f : { ...f, environment: undefined });

/** The links of a card, with its main action first. The incident's page has all others. An incident that has alerted needs no new alert. */
export function cardLinks(finding: Finding, shown: TimeRange): Link[] {
  const f = onCard(finding);
  const subject = subjectOf(f);
  const around = cardRange(f, shown);
  const during = around.lookback ? sinceStart(f.since, around) : fixedRange(f.since, Math.max(around.to, f.since + 60e3));
  const isSlowdown = wordsOf(f).word === 'slow' || f.kind === 'calls';
  const main: Link[] = [];
  if (subject.of === 'dependency' && !isOpen(subject)) main.push({ text: `Open ${nameInText(subject.name)}`, to: subjectHref(subject, 'overview', environmentOf(f), around) });
  if (isSlowdown && f.query) main.push({ text: 'Breakdown', to: rangeHref('/breakdown', breakdownParams(f), during) });
  // Calls that have not reached a service are not among its errors.
  if (main.length === 0 && wordsOf(f).word === 'failed' && f.origin !== 'wait') main.push({ text: 'View errors', to: subjectHref(subject, 'errors', environmentOf(f), around) });
  const hasService = f.service && !isOfAllServices(f);
  if (main.length === 0 && !(hasService && isOpen(subject))) main.push({ text: hasService ? `Open ${nameInText(blamedService(f).name)}` : 'Open all services', to: subjectHref(hasService ? subject : undefined, 'overview', environmentOf(f), around) });
  const alert = !f.alerted && findingAlertHref(finding);
  return [...main, ...traceLinks(f).slice(0, 1), ...(alert ? [{ text: 'Create alert', to: alert }] : [])];
}

/** The parameters of Breakdown that compare the calls of a finding with those before. The spans of calls to a
 * dependency or a pool have no children, so only their traces show what those calls cost. */
export const breakdownParams = (f: Finding): Record<string, string> => ({
  q: f.query,
  compare: 'before',
  ...(f.baseline && { before: `${f.baseline.start}-${f.baseline.end}` }),
  ...((f.dependency || f.kind === 'calls' || (f.peer && f.origin === 'own')) && { wholeTraces: 'true' }),
  ...environmentOf(f),
});

/** The first link is the main action. */
export function Links({ list }: { list: Link[] }) {
  return <div class="next-steps">{list.map((l, i) => <a key={l.text} class={i === 0 ? 'button primary' : undefined} href={l.to}>{l.text}</a>)}</div>;
}

export const callerHref = (f: Finding, name: string, range: TimeRange): string => subjectHref(serviceSubject({ name }), 'overview', environmentOf(f), range);

/** Links to the services that suffer from a finding. */
export function AffectedCallers({ of: f, range }: { of: Finding; range: TimeRange }) {
  return (
    <span class="affected">
      {affectedCallers(f).map((name, i) => <Fragment key={name}>{i > 0 && ', '}<a href={callerHref(f, name, range)}>{nameInText(name)}</a></Fragment>)}
    </span>
  );
}
