import type { OpenDeletion, RetentionRow, UsageReport } from '../../api/usage';
import { formatSize } from '../../model/bytes';
import { present } from '../../model/clock';
import { clockTime, formatPercent } from '../../model/figures';
import { formatShare, groupDigits, plural } from '../../model/format';
import { formatMonthly, periodWords } from './period';

const retentionWords = ({ retention }: RetentionRow): string => (retention === undefined ? '–' : retention === 0 ? 'forever' : periodWords(retention));

/** What each retention rule keeps, of all stored data. */
export function Retention({ of: { retention, price } }: { of: UsageReport }) {
  if (retention.length === 0) return null;
  const ruled = retention.some((r) => r.kind === 'rule');
  const others = { default: 'Traces that match no rule', unjudged: ruled ? 'Traces that no rule has judged yet' : 'All traces (there are no rules)', rollups: 'Rollups of removed spans' };
  return (
    <section class="panel" aria-label="Retention">
      <div class="panel-head"><h2>What retention keeps</h2></div>
      <div class="figures-frame" tabIndex={0}>
        <table class="figures usage-table">
          <thead>
            <tr>
              <th scope="col">Rule</th>
              {['Share of matches', 'Kept for', 'Traces', 'Spans', 'Stored', ...(price ? ['Per month'] : [])].map((name) => <th key={name} scope="col" class="number">{name}</th>)}
            </tr>
          </thead>
          <tbody>
            {retention.map((r, i) => (
              <tr key={i}>
                <th scope="row">{r.kind === 'rule' ? <><bdi>{r.name}</bdi> <code>{r.query}</code></> : others[r.kind]}</th>
                <td class="number">{r.share === undefined ? '–' : formatPercent(r.share)}</td>
                <td class="number">{retentionWords(r)}</td>
                <td class="number">{r.kind === 'rollups' ? '–' : groupDigits(r.traces)}</td>
                <td class="number">{groupDigits(r.spans)}{r.kind === 'rollups' && ' removed'}</td>
                <td class="number">{formatSize(r.storedBytes)}</td>
                {price && <td class="number">{formatMonthly(r.monthlyCost ?? 0, price.currency)}</td>}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function progressWords(d: OpenDeletion): string {
  const state = d.state === 'matching' ? `Matching${d.searched === undefined ? '' : `, ${formatShare(d.searched)} searched`}` : `Hidden from answers; ${d.step ?? 'waiting for the purge'}`;
  return d.waitingFor ? `${state}. Waiting for ${d.waitingFor.join('; ')}` : state;
}

/** The deletions that are not finished. */
export function Deletions({ of: { deletions } }: { of: UsageReport }) {
  if (deletions.length === 0) return null;
  const what = (d: OpenDeletion): string => (d.kind === 'all' ? 'all traces' : `${plural(d.traces, 'trace')}${d.kind === 'query' ? ' that match a query' : ''}`);
  return (
    <section class="panel" aria-label="Deletions under way">
      <div class="panel-head"><h2>Deletions under way</h2></div>
      <div class="figures-frame" tabIndex={0}>
        <table class="figures usage-table">
          <thead>
            <tr>{['Deletes', 'Progress', 'By', 'Requested', 'Deadline', 'ID'].map((name) => <th key={name} scope="col">{name}</th>)}</tr>
          </thead>
          <tbody>
            {deletions.map((d) => (
              <tr key={d.id}>
                <th scope="row">{d.redacts && 'one attribute from '}{what(d)}</th>
                <td class="usage-progress">{progressWords(d)}</td>
                <td><bdi>{d.by ?? '–'}</bdi></td>
                <td>{clockTime(d.created)}</td>
                <td class={d.deadline && d.deadline < present() ? 'bad' : ''}>{d.deadline ? clockTime(d.deadline) : '–'}</td>
                <td><code>{d.id}</code></td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}
