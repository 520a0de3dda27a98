import { getOverview } from '../../api/services';
import type { Endpoint } from '../../api/statements';
import { useAnswer } from '../../api/use-answer';
import type { CountedSpans } from '../../model/counted';
import { formatNumber } from '../../model/figures';
import { plural } from '../../model/format';

/** How often an endpoint runs a statement in each of its requests, which is how a loop of queries shows. The requests
 * come from the rollups, because a sample of calls does not tell how many requests have made them. */
export function PerRequest({ of: e, calls: { time, about } }: { of: Endpoint; calls: CountedSpans }) {
  const service = { name: e.service, serviceNamespace: e.serviceNamespace };
  const got = useAnswer(JSON.stringify([service, time.start, time.end]), (signal) => getOverview({ from: time.start, to: time.end }, service, signal));
  if (got.state === 'loading') return <span class="quiet">…</span>;
  if (got.state === 'failed') return <span class="quiet" title={got.error.message}>unknown</span>;
  const rows = got.answer.value.operations?.filter((row) => row.name === e.operation && row.kind === e.kind) ?? [];
  const requests = rows.reduce((sum, row) => sum + row.now.calls, 0);
  if (requests === 0) return <span class="quiet">–</span>;
  return <span title={`${plural(e.calls, 'call')} in ${plural(requests, 'request')}`}>{(about || got.answer.incomplete) && '≈'}{formatNumber(e.calls / requests)}</span>;
}
