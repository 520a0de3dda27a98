import type { Usage } from '../api/llm';
import { costWords, formatCount, tokenDetails, tokenWords } from '../model/llm';

/** The totals of model calls, as entries of a list of facts. */
export function UsageFacts({ usage, currency }: { usage: Usage; currency: string }) {
  const details = tokenDetails(usage.tokens);
  return (
    <>
      <div><dt>Model calls</dt><dd>{formatCount(usage.calls)}{usage.errors > 0 && <span class="bad"> ({formatCount(usage.errors)} failed)</span>}</dd></div>
      <div>
        <dt>Cost</dt>
        <dd title={usage.unpricedTokens ? `${formatCount(usage.unpricedTokens)} tokens have no price in limits.prices_file` : undefined}>{costWords(usage, currency)}</dd>
      </div>
      <div><dt>Tokens</dt><dd class="wraps">{tokenWords(usage.tokens)}{details && <span class="quiet"> (including {details})</span>}</dd></div>
    </>
  );
}
