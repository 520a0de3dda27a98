import type { ErrorGroup } from '../../api/errors';
import { rangeHref } from '../../app/range';
import { currentLocation } from '../../app/router';
import { isEstimate } from '../../model/error-echoes';
import { gap, titleOf } from '../../model/error-groups';
import { groupDigits, plural } from '../../model/format';

/** Returns this page's URL for another group, or for the list, with the same service and filter. */
export function groupHref(group: string, handled = false): string {
  const { query } = currentLocation();
  const all = { service: query.get('service'), filter: query.get('filter'), group, handled: handled ? 'true' : '' };
  const serviceNamespace = query.get('serviceNamespace');
  const given = Object.entries(all).filter((e): e is [string, string] => Boolean(e[1]));
  return rangeHref('/errors', { ...Object.fromEntries(given), ...(serviceNamespace !== null && { serviceNamespace }) });
}

/** Renders text with a * for each variable part. */
export function Gapped({ text }: { text: string }) {
  return <bdi>{text.split(gap).map((part, i) => <>{i > 0 && <span class="error-gap" title="This part varies between errors">*</span>}{part}</>)}</bdi>;
}

/** Renders the message of a group and its peer. */
export function GroupMessage({ group: g }: { group: ErrorGroup }) {
  if (g.mixed) return <span class="quiet">{g.peer ? 'calling many different peers' : 'many different messages or peers'}</span>;
  if (!g.peer) return g.message ? <Gapped text={g.message} /> : <span class="quiet">no message</span>;
  return <><span class="error-peer"><span class="quiet">calling</span> <Gapped text={g.peer} /></span> {g.message && <Gapped text={g.message} />}</>;
}

export function GroupLink({ group: g, handled }: { group: ErrorGroup; handled?: boolean }) {
  return (
    <a class="errors-what" href={groupHref(g.id, handled)}>
      <StateBadge state={g.state} /> <strong><Gapped text={titleOf(g)} /></strong> <GroupMessage group={g} />
    </a>
  );
}

/** Renders a part of a group's count, and marks an estimate. */
export function PartCount({ count, of }: { count: number; of: ErrorGroup }) {
  if (!isEstimate(of)) return <>{groupDigits(count)}</>;
  return <span title={`Estimated from the traces of ${plural(of.echoSample!, 'span')} of this group`}>≈{groupDigits(count)}</span>;
}

export function StateBadge({ state }: { state: ErrorGroup['state'] }) {
  if (state !== 'new' && state !== 'returned') return null;
  return <span class={`error-state ${state}`}>{state === 'new' ? 'New' : 'Returned'}</span>;
}
