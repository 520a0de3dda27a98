import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import { getCustomers, type Customer, type CustomerList } from '../../api/customers';
import { useCached } from '../../api/use-cached';
import { setQuery, useLocation } from '../../state/router';
import { clockRange, formatPercent, formatSeconds } from '../../model/figures';
import { capitalized, groupDigits, plural } from '../../model/format';
import '../../styles/customers.css';
import { Answered } from '../answered';
import { Banner } from '../banner';
import { Estimated } from '../estimated';
import { Segmented } from '../segmented';
import { useGradual } from '../use-gradual';
import type { Door } from './door';
import { DownloadButton } from './download';

/** The URL parameter with the number of rows. */
export const rowsParam = 'customers';
export const usualRows = 1000;
const mostRows = 10_000;

interface Props {
  /** The parameters that select the requests. */
  of: Record<string, string>;
  /** Identifies them for the cache, although a relative time range moves. */
  request: string;
  version: string;
  /** What they belong to, for the name of the file. */
  name: string;
  door: Door;
  /** For an incident, the heading of the column of its requests. It has no other figures, and no choices. */
  harmed?: string;
  /** The heading of the failures, if they are more than errors. */
  failures?: string;
}

/** Lists the customers of some requests. Their names are read from the spans, and stored nowhere. */
export function Customers({ of, request, version, name, door, harmed, failures = 'Errors' }: Props) {
  const { query } = useLocation();
  const orders = [{ value: 'requests', label: 'Requests' }, { value: 'failures', label: failures }, { value: 'p95', label: 'p95' }];
  const headings = harmed ? [harmed] : orders.map((o) => o.label);
  const rows = Number(query.get(rowsParam)) > usualRows ? mostRows : usualRows;
  const sort = orders.find((o) => o.value === query.get('sort'))?.value ?? 'requests';
  const attribute = query.get('attribute') ?? '';
  const params = harmed ? of : { ...of, sort, attribute };
  // Under one key, the list and its controls stay while another choice loads, and so does the focus.
  const got = useCached(`customers ${request}`, `${version} ${rows} ${sort} ${attribute}`, (signal) => getCustomers(params, rows, signal));
  const list = got.state === 'loaded' ? got.answer.value : undefined;
  const attributes = [...new Set([...list?.attributes ?? [], ...(attribute ? [attribute] : [])])];
  return (
    <section class={`panel customers ${harmed ? 'of-incident' : ''}`} aria-label="Customers" aria-busy={got.state === 'loading' || got.stale}>
      <div class="panel-head">
        <h2>Customers</h2>
        {list?.attribute && <Summary of={list} withTime={!harmed} />}
        {!harmed && attributes.length > 1 && (
          <Segmented label="Attribute" value={attribute || (list?.attribute ?? '')} choices={attributes.map((key) => ({ value: key, label: key }))} onChange={(to) => setQuery({ attribute: to })} />
        )}
        {!harmed && list?.attribute && (
          <div class="customers-order">
            <span class="quiet" aria-hidden="true">Order</span>
            <Segmented label="Order" value={sort} choices={orders} onChange={(to) => setQuery({ sort: to === 'requests' ? '' : to })} />
          </div>
        )}
        {list?.customers[0] && <DownloadButton of={params} name={name} list={list} />}
      </div>
      <Answered of={got} what="the customers">
        {(all) => (
          <>
            {all.shortened && <Banner>Only the requests from {clockRange(all.start, all.end)} are counted. More would exceed a limit or take too long.</Banner>}
            {all.truncated && <Banner>There are too many customers to count them all in time, so any may be missing.</Banner>}
            {all.customers.length > 0 ? <Table of={all} headings={headings} door={door} harmed={harmed} /> : <p class="nothing">{whyNone(all, attribute, Boolean(harmed))}</p>}
            {harmed && all.customers.length > 0 && <p class="nothing">The list includes requests that would have been affected anyway. The impact is an estimate without them.</p>}
            {all.omitted && (
              <p class="nothing">
                Only the first {groupDigits(all.customers.length)} are listed. The CSV file has more.{' '}
                {rows < mostRows && <button type="button" class="button" onClick={() => setQuery({ [rowsParam]: String(mostRows) })}>Show up to {groupDigits(mostRows)}</button>}
              </p>
            )}
          </>
        )}
      </Answered>
    </section>
  );
}

function whyNone(list: CustomerList, attribute: string, isIncident: boolean): string {
  if (isIncident) return 'Their spans have expired, or you may not see them.';
  if (list.total.requests === 0) return 'There were no requests in this time.';
  return `No span that you may see in the traces of these requests has ${attribute || 'an attribute that names a customer. The setting limits.findings.customer_attributes lists those, such as customer.id'}.`;
}

function Summary({ of: list, withTime }: { of: CustomerList; withTime: boolean }) {
  const count = list.count ?? `${list.atLeast ? 'at least ' : ''}${plural(list.customers.length + (list.omitted ?? 0), 'customer')}`;
  return (
    <p class="headline">
      {capitalized(count)} by <bdi>{list.attribute}</bdi>{withTime && `, ${clockRange(list.start, list.end)}`}{' '}
      <Estimated from={list.estimatedFrom} />
    </p>
  );
}

function Table({ of: list, headings, door, harmed }: { of: CustomerList; headings: string[] } & Pick<Props, 'door' | 'harmed'>) {
  const row = (c: Customer, name: ComponentChildren) => (
    <tr key={c.filter}>
      <th scope="row">{door(list, c, false, name)}</th>
      <td class="number">{list.approximate && '≈'}{groupDigits(c.requests)}</td>
      {!harmed && <td class="number">{c.failures ? door(list, c, true, errorWords(c)) : 0}</td>}
      {!harmed && <td class="number">≈{formatSeconds(c.p95 ?? 0)}</td>}
    </tr>
  );
  // biome-ignore lint/correctness/useExhaustiveDependencies: the door is new at each render, but leads elsewhere only for another list
  const rows = useGradual(useMemo(() => list.customers.map((c) => row(c, <bdi>{c.name}</bdi>)), [list]), 50);
  return (
    <div class="figures-frame">
      <table class="figures">
        <thead>
          <tr><th scope="col">Customer</th>{headings.map((title) => <th key={title} scope="col" class="number">{title}</th>)}</tr>
        </thead>
        <tbody>{rows}</tbody>
        <tfoot>
          {list.unnamed && row(list.unnamed, 'Without a customer')}
          <tr>
            <th scope="row">All requests</th>
            <td class="number">{list.approximate && '≈'}{groupDigits(list.total.requests)}</td>
            {!harmed && <><td class="number">{list.total.failures ? errorWords(list.total) : 0}</td><td /></>}
          </tr>
        </tfoot>
      </table>
    </div>
  );
}

const errorWords = ({ requests, failures = 0 }: CustomerList['total']): string => `${groupDigits(failures)} (${formatPercent(failures / requests)})`;
