import type { Totals } from '../api/llm';
import type { Usage } from '../model/answers';
import type { CountedSpans } from '../model/counted';
import { costGaps, costWords, formatCount, tokenDetails, tokenWords } from '../model/llm';
import { Banner } from './banner';
import { Count, OtherOutcomes } from './doors';

/** The totals of model calls, as entries of a list of facts. With spans, the numbers of calls link to them. */
export function UsageFacts({ usage, currency, spans }: { usage: Usage; currency: string; spans?: CountedSpans }) {
  const details = tokenDetails(usage.tokens);
  const count = (n: number, failed: boolean, text: string) => (spans ? <Count n={n} of={{ ...spans, failed }}>{text}</Count> : text);
  return (
    <>
      <div>
        <dt>Model calls</dt>
        <dd>
          {count(usage.calls, false, formatCount(usage.calls))}{usage.errors > 0 && <span class={spans ? undefined : 'bad'}> ({count(usage.errors, true, `${formatCount(usage.errors)} failed`)})</span>}
          {spans && <OtherOutcomes of={usage} spans={spans} />}
        </dd>
      </div>
      <div>
        <dt>Cost</dt>
        <dd title={costGaps(usage).join(' ') || undefined}>{costWords(usage, currency)}</dd>
      </div>
      <div><dt>Tokens</dt><dd class="wraps">{tokenWords(usage.tokens)}{details && <span class="quiet"> (including {details})</span>}</dd></div>
    </>
  );
}

/** Says what the cost leaves out. It renders nothing for a complete cost. */
export function CostGaps({ of }: { of: Totals }) {
  const gaps = costGaps(of.total, of.unknownAttributes);
  if (gaps.length === 0) return null;
  return <Banner><strong>The cost may be too low.</strong> {gaps.map((gap) => <div key={gap} class="cost-gap">{gap}</div>)}</Banner>;
}
