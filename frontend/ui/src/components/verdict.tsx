// The verdict of the release check. No page judges a version by itself.
import type { ComponentChildren } from 'preact';
import { useCheck } from '../api/versions';
import { rangeHref, useRange } from '../state/range';
import { href } from '../state/router';
import { comparedWords, decidingReasons, earlierEnd, verdictWords, type Release, type Check } from '../model/release';
import { serviceSubject } from '../model/subject';
import { fixedRange, type TimeRange } from '../model/time-range';
import { Answered } from './answered';
import { subjectHref } from './doors';

const placeOf = (environment?: string): Record<string, string> => (environment ? { environment } : {});

/** The page that shows the check of a release, and its call paths in the same minutes. */
function releaseHref(of: Release, range: TimeRange): string {
  const end = earlierEnd(of, range);
  const params = { compare: 'version', version: of.version, ...placeOf(of.environment) };
  return subjectHref(serviceSubject(of.service), 'breakdown', params, end ? fixedRange(end - 3600e3, end) : range);
}

const toneOf = (c: Check): string => (c.past ? 'unknown' : c.verdict);

/** A version with its verdict, as a link. The reasons are its tooltip. children replace the name of the version. */
export function VersionBadge({ of, children }: { of: Release; children?: ComponentChildren }) {
  const range = useRange();
  const got = useCheck(of, range, true);
  const check = (got.state === 'loaded' && got.answer.value) || undefined;
  const reasons = check && [comparedWords(check), ...decidingReasons(check).map((r) => r.text)].filter(Boolean).join('\n');
  return (
    <a class={`tag verdict ${check ? toneOf(check) : 'unknown'}`} title={reasons} href={releaseHref(of, range)}>
      {children ?? <bdi>{of.version}</bdi>} {check && <b>{verdictWords(check)}</b>}
    </a>
  );
}

/** The verdict of a check, its minutes and its reasons. */
export function Verdict({ check, environment, more }: { check: Check; environment?: string; more?: ComponentChildren }) {
  const deciding = decidingReasons(check);
  const others = check.reasons.filter((r) => !deciding.includes(r));
  const time = check.version && fixedRange(check.version.start, check.version.end);
  const list = (reasons: Check['reasons']) => (
    <ul>
      {reasons.map((r, i) => (
        <li key={i}>
          <bdi>{r.text}</bdi>{' '}
          {r.examples && <a href={href(`/trace/${r.examples[0]}`)}>Example</a>}{' '}
          {r.query && time && <a href={rangeHref('/explore', { q: r.query, ...placeOf(environment) }, time)}>Spans</a>}
        </li>
      ))}
    </ul>
  );
  return (
    <div class="verdict-reasons">
      <p>
        <span class={`verdict ${toneOf(check)}`}><bdi>{check.version?.name ?? 'It'}</bdi> <b>{verdictWords(check)}</b></span>{' '}
        <bdi class="quiet">{comparedWords(check)}</bdi> {more}
      </p>
      {list(deciding)}
      {others.length > 0 && <details><summary>{deciding.length > 0 ? 'Other results' : 'Reasons'}</summary>{list(others)}</details>}
    </div>
  );
}

/** Loads and shows the check of a release. isOneOfMany is as for useCheck. */
export function ReleaseVerdict({ of, range, isOneOfMany }: { of: Release; range: TimeRange; isOneOfMany?: boolean }) {
  const got = useCheck(of, range, isOneOfMany);
  const link = <a href={releaseHref(of, range)}>Call paths</a>;
  return <Answered of={got} what="the release check">{(check) => check && <Verdict check={check} environment={of.environment} more={link} />}</Answered>;
}

export const VerdictPanel = ({ children }: { children: ComponentChildren }) => (
  <section class="panel verdict-panel" aria-label="Release check">
    <div class="panel-head"><h2>Release check</h2></div>
    {children}
  </section>
);
