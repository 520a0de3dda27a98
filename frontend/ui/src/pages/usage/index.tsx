import { getUsage, type UsageReport } from '../../api/usage';
import { useCached } from '../../api/use-cached';
import { useChosenRange, useRange } from '../../state/range';
import { href, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { useTitle } from '../../components/use-title';
import { formatSize } from '../../model/bytes';
import { groupDigits, plural } from '../../model/format';
import { rangeParams } from '../../model/time-range';
import '../../styles/usage.css';
import { Breakdown, filters, usageHref } from './breakdown';
import { Deletions, Retention } from './lifecycle';
import { Savings } from './savings';
import { StoredSpans } from './spans';
import { formatMonthly } from './period';

/** The Usage page. Unlike other pages, it covers all stored data unless the URL has a time range. */
export default function UsagePage() {
  useTitle('Usage');
  const { query } = useLocation();
  const range = useChosenRange();
  const only = filters.flatMap((name) => (query.has(name) ? [[name, query.get(name)!]] : []));
  const got = useCached(`usage ${JSON.stringify([range?.name, only])}`, useRange().version, (signal) => getUsage({ ...(range && rangeParams(range)), ...Object.fromEntries(only) }, signal));
  return (
    <div class="page usage">
      <div class="page-head">
        <h1>Usage</h1>
        {only.map(([name, value]) => (
          <a key={name} class="button usage-filter" href={usageHref({ [name]: null })} title="Remove this filter">{name}: <bdi>{value || 'none'}</bdi> ×</a>
        ))}
      </div>
      <Answered of={got} what="the usage">
        {(r) => (
          <>
            <Totals of={r} />
            <Deletions of={r} />
            {r.total.storedBytes === 0
              ? <p class="panel nothing" role="status">{r.blocks.count === 0 ? 'No blocks are stored yet. Spans are counted once they are in a block, a few minutes after they arrive.' : 'No stored spans match the time range and the filters.'}</p>
              : <>{only.length === 0 && <Savings of={r} />}<Breakdown of={r} /></>}
            <Retention of={r} />
          </>
        )}
      </Answered>
    </div>
  );
}

function Totals({ of }: { of: UsageReport }) {
  const { total, blocks, sample, price, archive, logRecords } = of;
  return (
    <>
      <dl class="facts">
        <div><dt>Stored</dt><dd><strong>{formatSize(total.storedBytes)}</strong>{total.storedBytes !== blocks.bytes && ` of ${formatSize(blocks.bytes)}`}</dd></div>
        {price && <div><dt>Cost per month</dt><dd><strong>{formatMonthly(total.monthlyCost ?? 0, price.currency)}</strong> <span class="quiet">at {price.perGBMonth} {price.currency} per GB</span></dd></div>}
        <div><dt>Received</dt><dd>{formatSize(total.receivedBytes)}</dd></div>
        <div><dt>Spans</dt><dd><StoredSpans of={of} /></dd></div>
        {total.spans > 0 && <div><dt>Stored per span</dt><dd>{formatSize(total.storedBytes / total.spans)}</dd></div>}
        {logRecords && (
          <div>
            <dt>Log records</dt>
            <dd title="All stored log records, whatever the time range and the filters. The other numbers do not include them.">
              {plural(logRecords.records, 'record')}, {formatSize(logRecords.storedBytes)}{price && `, ${formatMonthly(logRecords.monthlyCost ?? 0, price.currency)} per month`}
            </dd>
          </div>
        )}
        <div><dt>Archive</dt><dd><a href={href('/archive')}>{plural(archive.traces, 'trace')}</a>{archive.traces > 0 && `, ${formatSize(archive.storedBytes)}`}</dd></div>
      </dl>
      <p class="quiet usage-note">
        {sample.spans > 0 && (
          <>
            The size of the blocks is exact. Its division is estimated from <span>{sample.spans === sample.ofSpans ? 'all' : `${groupDigits(sample.spans)} of`}</span> <span>{plural(sample.ofSpans, 'span')}</span>,
            in {sample.blocks < sample.ofBlocks && `${sample.blocks} of `}{plural(sample.ofBlocks, 'block')}. Received is the size of the stored spans as uncompressed OTLP.{' '}
          </>
        )}
        {!price && <>To see costs, set <code>usage.storage_price</code>.</>}
      </p>
    </>
  );
}
