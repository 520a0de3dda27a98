import { useState } from 'preact/hooks';
import { getCustomers, mostCustomers, type Customer, type CustomerList } from '../../api/customers';
import { csvOf } from '../../model/csv';
import { download } from '../download';
import { Icon } from '../icon';

/** The file says what it lacks in its last row, because it is passed on without the page. */
function fileOf(list: CustomerList): string {
  const isRated = list.total.failures !== undefined;
  const row = (c: Customer, name = c.name) => [name, c.requests, ...(isRated ? [c.failures, Number(c.p95?.toPrecision(3))] : [])];
  const notes = [
    list.incomplete && `Incomplete: ${list.incomplete}`,
    (list.estimatedFrom || list.approximate) && 'The numbers are estimates',
  ].filter(Boolean);
  return csvOf([
    [list.attribute, 'requests', ...(isRated ? ['failures', 'p95_seconds'] : [])],
    ...list.customers.map((c) => row(c)),
    ...(list.unnamed ? [row(list.unnamed, 'Without a customer')] : []),
    ...(notes.length > 0 ? [[notes.join('. ')]] : []),
  ]);
}

/** Saves a list as CSV. If the page shows only a part, it first asks for all. */
export function DownloadButton({ of, name, list }: { of: Record<string, string>; name: string; list: CustomerList }) {
  const [state, setState] = useState<'ready' | 'loading' | Error>('ready');
  const save = async (): Promise<void> => {
    if (state === 'loading') return;
    setState('loading');
    try {
      const all = list.omitted ? (await getCustomers(of, mostCustomers)).value : list;
      download(`customers-${name.replace(/[^\p{L}\p{N}]+/gu, '-').slice(0, 80)}.csv`, 'text/csv', fileOf(all));
      setState('ready');
    } catch (err) {
      setState(err as Error);
    }
  };
  return (
    <>
      <button type="button" class="button" aria-disabled={state === 'loading'} onClick={save}><Icon name="download" />{state === 'loading' ? 'Loading…' : 'Download CSV'}</button>
      {state instanceof Error && <p class="bad" role="alert">Could not load all customers. {state.message}</p>}
    </>
  );
}
