import type { ErrorGroup } from '../../api/errors';
import { rangeHref } from '../../app/range';
import { currentLocation } from '../../app/router';
import { gap } from '../../model/error-groups';

/** Returns this page's URL for another group, or for the list, with the same service and filter. */
export function groupHref(group: string): string {
  const { query } = currentLocation();
  const all = { service: query.get('service'), filter: query.get('filter'), group };
  const serviceNamespace = query.get('serviceNamespace');
  const given = Object.entries(all).filter((e): e is [string, string] => Boolean(e[1]));
  return rangeHref('/errors', { ...Object.fromEntries(given), ...(serviceNamespace !== null && { serviceNamespace }) });
}

/** Renders text with a * for each variable part. */
export function Gapped({ text }: { text: string }) {
  return <bdi>{text.split(gap).map((part, i) => <>{i > 0 && <span class="error-gap" title="This part varies between errors">*</span>}{part}</>)}</bdi>;
}

export function GroupMessage({ group }: { group: ErrorGroup }) {
  if (group.message) return <Gapped text={group.message} />;
  return <span class="quiet">{group.mixed ? 'many different messages' : 'no message'}</span>;
}

export function StateBadge({ state }: { state: ErrorGroup['state'] }) {
  if (state !== 'new' && state !== 'returned') return null;
  return <span class={`error-state ${state}`}>{state === 'new' ? 'New' : 'Returned'}</span>;
}
