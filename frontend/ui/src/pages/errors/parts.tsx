import { createContext, type ComponentChildren } from 'preact';
import { useContext } from 'preact/hooks';
import { namespaces as visible } from '../../state/login';
import { currentLocation, href, useLocation } from '../../state/router';
import { Count } from '../../components/doors';
import type { ErrorGroup, ErrorGroups } from '../../model/answers';
import type { CountedSpans } from '../../model/counted';
import { countText, isEstimate } from '../../model/error-echoes';
import { codeOf, gap, hasStopped, titleOf, wordsOf } from '../../model/error-groups';
import { plural } from '../../model/format';
import { otherOutcome, type OtherOutcome } from '../../model/outcomes';
import type { Subject } from '../../model/subject';

/** The lists of groups that are in no total. Each is a field of the answer, and a parameter in the URL of its groups. */
export const apartLists = ['handled', 'probes'] as const;
export type Apart = (typeof apartLists)[number];

/** Whose errors are shown, and whether they are a tab of its page. */
export const ErrorsOf = createContext<{ subject?: Subject; namespaces?: string; isTab: boolean }>({ isTab: false });

/** Returns the outcome whose spans are grouped instead of the errors, if there is one. */
export const useOutcome = (): OtherOutcome | undefined => otherOutcome(useLocation().query.get('outcome'));

/** Returns the element for the main heading. The page around a tab has the first one. */
export const useHeading = (): 'h1' | 'h2' => (useContext(ErrorsOf).isTab ? 'h2' : 'h1');

/** Returns this page's URL for another group, or for the list, with the same subject and filter. */
export function groupHref(group: string, apart?: Apart): string {
  const { path, query } = currentLocation();
  const kept = [...query].filter(([name]) => !['group', ...apartLists].includes(name));
  return href(path, new URLSearchParams([...kept, ...(group ? [['group', group]] : []), ...(apart ? [[apart, 'true']] : [])]));
}

interface GroupCountProps {
  n: number;
  /** Absent for the spans of all groups. */
  group?: ErrorGroup;
  all: ErrorGroups;
  only?: CountedSpans['only'];
  children?: ComponentChildren;
}

/** A number of spans of a group, linked to these spans. */
export function GroupCount({ n, group, all, only, children }: GroupCountProps) {
  const { subject, namespaces } = useContext(ErrorsOf);
  const outcome = useOutcome();
  // The Traces tab would count Clew's own errors too.
  if (!group && 'withoutOwn' in all) return <>{children}</>;
  const apart = group && apartLists.find((name) => all[name]?.includes(group));
  const what = group ? [titleOf(group), group.message?.replaceAll(gap, '*')].filter(Boolean).join(': ') : outcome ? 'spans' : 'spans with errors';
  return <Count n={n} of={{ subject, only: { ...only, within: namespaces || undefined, group: group?.id ?? '', ...(apart && { [apart]: 'true' }) }, what, outcome, about: Boolean(all.cut), time: all }}>{children}</Count>;
}

/** Renders text with a * for each variable part. */
export function Gapped({ text }: { text: string }) {
  return <bdi>{text.split(gap).map((part, i) => <>{i > 0 && <span class="error-gap" title="This part varies between errors">*</span>}{part}</>)}</bdi>;
}

/** Renders the code of a group, its peer and its message. */
export function GroupMessage({ group: g }: { group: ErrorGroup }) {
  const code = codeOf(g);
  return <>{code && <><span class="error-code">{code}</span> </>}<Words group={g} /></>;
}

function Words({ group: g }: { group: ErrorGroup }) {
  if (g.mixed) return <span class="quiet">{g.peer ? 'calling many different peers' : 'many different messages or peers'}</span>;
  const words = wordsOf(g);
  if (!g.peer) return words ? <Gapped text={words} /> : <span class="quiet">no {visible && 'visible '}message</span>;
  return <><span class="error-peer"><span class="quiet">calling</span> <Gapped text={g.peer} /></span> {words && <Gapped text={words} />}</>;
}

export function GroupLink({ group: g, all, apart }: { group: ErrorGroup; all: ErrorGroups; apart?: Apart }) {
  return (
    <a class="errors-what" href={groupHref(g.id, apart)}>
      <StateBadge group={g} all={all} /> <strong><Gapped text={titleOf(g)} /></strong> <GroupMessage group={g} />
    </a>
  );
}

/** Renders a part of a group's count, and marks an estimate. Only the traces tell which spans are in a part, so just a whole is a link.
 * isWhole says that the count is that of the group, and not a part that happens to equal it. */
export function PartCount({ count, of, all, isWhole }: { count: number; of: ErrorGroup; all: ErrorGroups; isWhole?: boolean }) {
  const text = countText(count, of, !isWhole);
  const title = !isWhole && isEstimate(of) ? `Estimated from the traces of ${plural(of.echoSample ?? 0, 'span')} of this group` : undefined;
  return <span title={title}>{count === of.count ? <GroupCount n={count} group={of} all={all}>{text}</GroupCount> : text}</span>;
}

export function StateBadge({ group, all }: { group: ErrorGroup; all: ErrorGroups }) {
  const { state } = group;
  if (state !== 'new' && state !== 'returned') return null;
  return <span class={`error-state ${hasStopped(group, all) ? 'stopped' : state}`}>{state === 'new' ? 'New' : 'Returned'}</span>;
}
