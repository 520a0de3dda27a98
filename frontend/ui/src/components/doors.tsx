// Links from names and counts to what they stand for.
import type { ComponentChildren } from 'preact';
import { rangeHref } from '../state/range';
import { currentLocation } from '../state/router';
import { countedParams, type CountedSpans } from '../model/counted';
import { formatPercent } from '../model/figures';
import { groupDigits, plural } from '../model/format';
import { otherOutcomes, outcomeWords, type OtherOutcome } from '../model/outcomes';
import { isFolded, subjectAddress, type Subject, type Tab } from '../model/subject';
import type { TimeRange } from '../model/time-range';
import { readVersus, versusParam } from '../model/versus';

/** Returns the URL of a subject's tab. It keeps the comparison, the environment unless params has one, and the time range unless one is given. */
export function subjectHref(subject: Subject | undefined, tab?: Tab, params?: Record<string, string>, range?: TimeRange): string {
  const { path, query } = subjectAddress(subject, tab);
  const versus = subject && readVersus(currentLocation().query);
  return rangeHref(path, { ...query, ...(versus && { [versusParam]: versus }), ...params }, range);
}

interface CountProps {
  n: number;
  of: CountedSpans;
  /** Further URL parameters, such as an environment, and a time range to replace the current one. */
  params?: Record<string, string>;
  range?: TimeRange;
  class?: string;
  /** The text, if it is not the plain number: "2 %", "15 failed". */
  children?: ComponentChildren;
}

/** A number of spans, linked to these spans. Its data-count equals the data-counted of the page that it opens. 0 is no link. */
export function Count({ n, of, params, range, class: tone, children = groupDigits(Math.round(n)) }: CountProps) {
  const count = Math.round(n);
  if (count === 0 || isFolded(of.subject)) return <span class={tone}>{children}</span>;
  return (
    <a class={`count ${tone ?? ''}`} data-count={count} href={subjectHref(of.subject, 'traces', { ...countedParams(count, of), ...params }, range)}
      title={`Show the traces of ${plural(count, of.failed ? 'error' : [of.outcome, 'span'].join(' ').trim())}`}>{children}</a>
  );
}

interface FigureProps extends Pick<CountProps, 'params' | 'class'> {
  of: { calls: number; errors: number };
  spans: CountedSpans;
}

/** The share of some calls that have failed, linked to those. */
export function ErrorShare({ of: { calls, errors }, spans, ...rest }: FigureProps) {
  return <Count n={errors} of={{ ...spans, failed: true }} {...rest}>{calls > 0 ? formatPercent(errors / calls) : '–'}</Count>;
}

interface OutcomesProps extends Pick<CountProps, 'params'> {
  of: Partial<Record<OtherOutcome, number>>;
  spans: CountedSpans;
}

/** The numbers of refused and of cancelled calls, linked to those. It renders nothing if there are none. */
export function OtherOutcomes({ of, spans, params }: OutcomesProps) {
  const present = otherOutcomes.filter((outcome) => of[outcome]);
  if (present.length === 0) return null;
  return (
    <span class="other-outcomes">
      {present.map((outcome) => (
        <span key={outcome} title={outcomeWords[outcome].meaning}>
          {' '}<Count n={of[outcome] ?? 0} of={{ ...spans, outcome }} params={params} class="quiet">{groupDigits(Math.round(of[outcome] ?? 0))} {outcome}</Count>
        </span>
      ))}
    </span>
  );
}
