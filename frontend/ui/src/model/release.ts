// What the pages ask the release check about, and how they word its answer.
import type { Finding } from './answers';
import { clockRange } from './figures';
import type * as api from './schema';
import type { ServiceID } from './services';
import { fixedRange, type TimeRange } from './time-range';
import { plainValue } from './traceql-query';

export type Check = api.CheckResponse;
export type CheckSide = api.ReleasecheckSide;

export interface Release {
  service: ServiceID;
  version: string;
  environment?: string;
  /** By default, the check chooses it. */
  baseline?: string;
  /** When it was deployed, if that is known. */
  since?: number;
  /** When its calls, or the incident that names it, ended. */
  until?: number;
}

const versionAttribute = /^(resource\.service\.version|span\.istio\.canonical_revision)$/;

/** Returns the version that an incident is confined to, or that its affected calls have in common. */
export function releaseOf(f: Finding): Release | undefined {
  const [, attribute, literal] = /^(\S+) = (".*")$/.exec(f.only ?? '') ?? [];
  const cause = f.causes?.find((c) => versionAttribute.test(c.attribute) && !c.values);
  const version = versionAttribute.test(attribute) ? plainValue(literal) : cause?.value;
  if (!version || f.place) return undefined;
  return { service: { name: f.service, serviceNamespace: f.serviceNamespace }, version, environment: f.environment, until: f.until };
}

/** The check judges the last hour of a version. */
const judged = 3600e3;

/** Returns the end of a check, if it is not that of the time range. By then it would no longer see the release. */
export const earlierEnd = ({ until }: Release, range: TimeRange): number | undefined => (until && until < range.to - judged ? until : undefined);

/** Returns the start of the time for which an answer is kept: a minute, or ten for a release whose rollout is long ago.
 * The check of such a one reads up to a day of spans, and its verdict seldom changes. */
export function keptSince(of: Release | undefined, now: number): number {
  const kept = now - (of?.since ?? now) > 2 * judged ? 600e3 : 60e3;
  return now - now % kept;
}

/** Returns the minutes of a side that other figures can be compared over: they have no incident that the check leaves out. */
export const minutesOf = ({ start, end, calm }: CheckSide): TimeRange => fixedRange(calm?.start ?? start, calm?.end ?? end);

const verdicts = { fail: ['fails the check', 'failed the check'], pass: ['passes the check', 'passed the check'], unknown: ['is undecided', 'was undecided'] };

export const verdictWords = (c: Check): string => verdicts[c.verdict][c.past ? 1 : 0];

/** Says which minutes are compared. It is empty if the check has found no baseline. */
export function comparedWords({ version, baseline, sameTime }: Check): string {
  if (!version || !baseline) return '';
  const time = (side: CheckSide): string => clockRange(side.start, side.end);
  return `${time(version)}, against ${baseline.name} ${sameTime ? 'in the same minutes' : `from ${time(baseline)}`}`;
}

/** Returns the reasons that decide a verdict other than a pass. */
export const decidingReasons = (c: Check): Check['reasons'] => c.reasons.filter((r) => r.verdict === c.verdict && r.verdict !== 'pass');
