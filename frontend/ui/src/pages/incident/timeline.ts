// What has happened in an incident, and nothing else of its time.
import type { Deployment } from '../../api/versions';
import { lengthWords, titleOf } from '../../model/alerts';
import type { Episode, Incident } from '../../model/answers';
import { concerns } from '../../model/findings';
import { incidentOf } from '../../model/health';
import { endOf, reviewWords } from '../../model/incidents';
import { deliveryWords } from '../../model/receivers';
import { fixedRange, type TimeRange } from '../../model/time-range';

/** A line of the timeline. Only subject may have text from spans or users. */
export interface Moment {
  at: number;
  what: string;
  subject?: string;
  /** Another incident, whose link ends the sentence. */
  link?: { text: string; id: string };
}

/** The time in which deployments and alerts may belong to an incident. */
export const surroundings = (i: Incident, now: number): TimeRange => fixedRange(i.since - 3600e3, Math.min((endOf(i) ?? now) + 15 * 60e3, now));

/** Keeps the deployments that may have caused an incident, or ended it. */
export function deploymentsOf(i: Incident, all: Deployment[]): Deployment[] {
  const f = i.finding;
  const isInEnvironment = (d: Deployment): boolean => !d.environment || !f.environment || d.environment === f.environment;
  return all.filter((d) => d.at <= (endOf(i) ?? Infinity) && isInEnvironment(d) && concerns(f, { name: d.service }));
}

/** Says how an incident has ended whose problem may go on. The other outcomes concern only its alert. */
const endings: Partial<Record<NonNullable<Incident['outcome']>, string>> = {
  displaced: 'A worse incident took its place at the limit on open incidents. The problem may go on',
  expired: 'Clew stopped following it. The problem may go on',
  merged: 'It became a part of another incident',
};

function changes(i: Incident, deployments: Deployment[]): Moment[] {
  // Starts are known to the minute, and a rollout needs some minutes to take effect.
  const inVain = (at: number): boolean => at >= (i.returned ?? i.since) + 60e3 && at <= (endOf(i) ?? i.seen) - 5 * 60e3;
  const change = (at: number, what: string, subject: string): Moment => ({ at, what: inVain(at) ? `Did not help: ${what.toLowerCase()}` : what, subject });
  return [
    ...deployments.map((d) => change(d.at, 'Deployed', `${d.service} ${d.version}`)),
    ...(i.finding.laterFlags ?? []).map((c) => change(c.at, 'Changed the flag', `${c.flag} to ${c.variant}`)),
  ];
}

function course(i: Incident): Moment[] {
  const end = endOf(i);
  const moments: Moment[] = [
    i.previous ? { at: i.since, what: 'The problem became worse. It began as', link: { text: 'a milder incident', id: i.previous } } : { at: i.since, what: 'The problem began' },
  ];
  if (i.returned && i.returned > i.since) moments.push({ at: i.returned, what: 'It returned after a pause' });
  if (end && i.next) moments.push({ at: end, what: 'The problem became worse, and continues as', link: { text: 'another incident', id: i.next } });
  else if (end) moments.push({ at: end, what: (i.outcome && endings[i.outcome]) ?? 'The problem ended' });
  if (i.review) moments.push({ at: i.review.at, what: reviewWords[i.review.status] + (i.review.by ? ' by' : ''), subject: i.review.by });
  return moments;
}

const listOf = (names: string[]): string => new Intl.ListFormat('en-GB').format(names);

/** The first alert of an incident that a release up to 0.6.0 has opened, and so has no event. */
const firstAlert = (i: Incident, at: number): Moment =>
  (i.sentTo ? { at, what: 'Sent to', subject: listOf(i.sentTo) } : { at, what: 'Alert raised', subject: i.delivery && `(${deliveryWords(i.delivery)})` });

/** The rises, alerts, messages and mutes. Receivers that have had an alert in the same minute share a line. */
function events(i: Incident): Moment[] {
  const all = i.events ?? [];
  const raised = all.filter((e) => e.kind === 'raised');
  const first = i.notified && !raised.some((e) => e.at <= (i.notified ?? 0)) ? [firstAlert(i, i.notified)] : [];
  const isFirst = (e: (typeof all)[number]): boolean => first.length === 0 && !raised.slice(1).some((later) => later.at <= e.at);
  const moments = all.flatMap((e): Moment[] => {
    const { at } = e;
    switch (e.kind) {
      case 'rose': return [{ at, what: `It rose to ${e.severity}` }];
      case 'muted': return [{ at, what: `Muted for ${lengthWords((e.until ?? at) - at)}${e.by ? ' by' : ''}`, subject: e.by }];
      case 'unmuted': return [{ at, what: 'The mute no longer applied' }];
      case 'raised': {
        const untold = e === raised.at(-1) && i.delivery && !i.delivery.sent?.length ? `(${deliveryWords(i.delivery)})` : undefined;
        return [{ at, what: `${isFirst(e) ? 'Alert' : 'Another alert'} raised as ${e.severity}`, subject: untold }];
      }
      default: {
        const together = all.filter((o) => o.kind === 'sent' && o.severity === e.severity && Math.floor(o.at / 60e3) === Math.floor(at / 60e3));
        return e === together[0] ? [{ at, what: isFirst(e) ? 'Sent to' : `Sent as ${e.severity} to`, subject: listOf(together.map((o) => o.receiver ?? '')) }] : [];
      }
    }
  });
  return [...first, ...moments, ...(i.alertEnd ? [{ at: i.alertEnd, what: i.outcome ? 'Its alert ended without a recovery' : 'Its alert was resolved' }] : [])];
}

/** The alerts of rules that are about the same problem. */
function ofRules(i: Incident, alerts: Episode[], now: number): Moment[] {
  const { to } = surroundings(i, now);
  const own = alerts.filter((a) => a.state !== 'pending' && a.since < to && (a.resolvedAt ?? now) >= i.since && incidentOf(a, [i.finding]));
  return own.flatMap((a) => [
    { at: a.since, what: 'Alert fired:', subject: titleOf(a) },
    ...(a.resolvedAt ? [{ at: a.resolvedAt, what: a.outcome ? 'Alert ended without a recovery:' : 'Alert resolved:', subject: titleOf(a) }] : []),
  ]);
}

/** Returns the timeline of an incident, in order. */
export const momentsOf = (i: Incident, deployments: Deployment[], alerts: Episode[], now: number): Moment[] =>
  [...changes(i, deployments), ...course(i), ...events(i), ...ofRules(i, alerts, now)].sort((a, b) => a.at - b.at);
