import { RequestOutcome } from '../../components/request-outcome';
import { plural } from '../../model/format';
import type { TraceSummary } from '../../model/summaries';

/** Says whether the request has failed, or only some of its spans. */
export function Outcome({ of: { outcome, errors, rootService } }: { of: TraceSummary }) {
  const succeeded = outcome && rootService;
  return (
    <>
      {outcome && <RequestOutcome of={outcome} />}
      {errors > 0 && !outcome?.failed && <span class={succeeded ? 'badge plain' : 'badge error'}>{plural(errors, 'error')}{succeeded && ' inside'}</span>}
    </>
  );
}
