import { otherOutcome, outcomeWords } from '../model/outcomes';
import { Icon } from './icon';

/** A badge for how a request has ended. A success without a status has none. */
export function RequestOutcome({ of: { outcome, status } }: { of: { outcome?: string; status?: string } }) {
  if (outcome === 'failed') return <span class="badge error"><Icon name="error" />Failed {status}</span>;
  const other = otherOutcome(outcome);
  if (other) return <span class="badge plain" title={outcomeWords[other].meaning}>{outcomeWords[other].title} {status}</span>;
  return status ? <span class="badge plain" title="Status of the request">{status}</span> : null;
}
