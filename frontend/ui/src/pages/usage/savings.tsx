import type { UsageReport } from '../../api/usage';
import { CopyButton } from '../../components/copy-button';
import { formatSize } from '../../model/bytes';
import { formatMonthly } from './period';

/** Shows the parts of a text that are in backticks as code. */
const WithCode = ({ text }: { text: string }) => <>{text.split('`').map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part))}</>;

/** What could be saved, with the configuration that does it. */
export function Savings({ of: { savings: all, price } }: { of: UsageReport }) {
  const savings = all.filter((s) => !s.negligible);
  if (savings.length === 0) return null;
  return (
    <section class="panel" aria-label="What could be saved">
      <div class="panel-head"><h2>What could be saved</h2></div>
      {savings.map((s, i) => (
        <details key={s.text} class="usage-saving" open={i === 0 && !s.neededFor}>
          <summary>
            <WithCode text={s.text} /> <span class="quiet">{formatSize(s.storedBytes)}{price && `, ${formatMonthly(s.monthlyCost ?? 0, price.currency)} per month`}</span>
            {s.neededFor && <span class="bad"> Clew’s pages need it</span>}
          </summary>
          <p>{s.effect} Put this into <WithCode text={s.file} />:</p>
          <div class="lines-to-copy"><pre>{s.config}</pre><CopyButton text={s.config} what="the configuration" /></div>
        </details>
      ))}
    </section>
  );
}
