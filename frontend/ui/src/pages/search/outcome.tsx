import { Icon } from '../../components/icon';
import { plural } from '../../model/format';
import { otherOutcome, outcomeWords } from '../../model/outcomes';
import type { TraceSummary } from '../../model/summaries';

/** Says whether the request has failed, or only some of its spans. */
export function Outcome({ of: { outcome, errors, rootService } }: { of: TraceSummary }) {
  if (outcome?.failed) return <span class="badge error"><Icon name="error" />Failed {outcome.status}</span>;
  const succeeded = outcome && rootService;
  const other = otherOutcome(outcome?.outcome);
  return (
    <>
      {other && <span class="badge plain" title={outcomeWords[other].meaning}>{outcomeWords[other].title} {outcome?.status}</span>}
      {!other && outcome?.status && <span class="badge plain" title="Status of the request">{outcome.status}</span>}
      {errors > 0 && <span class={succeeded ? 'badge plain' : 'badge error'}>{plural(errors, 'error')}{succeeded && ' inside'}</span>}
    </>
  );
}
