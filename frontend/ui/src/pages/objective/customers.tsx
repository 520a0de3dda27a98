import type { Objective } from '../../api/objectives';
import { useRange } from '../../state/range';
import { setQuery, useLocation } from '../../state/router';
import { Customers, rowsParam, usualRows } from '../../components/customers';
import { doorTo } from '../../components/customers/door';
import { subjectOf } from './windows';

/** The customers in an objective's window. That can be weeks of spans, so they are read only on request. */
export function ObjectiveCustomers({ of: o }: { of: Objective }) {
  const { version } = useRange();
  const isOpen = useLocation().query.has(rowsParam);
  const [failures, failing] = o.fasterThanSeconds ? ['Bad calls', 'bad'] : [];
  return (
    <>
      <p>
        <button type="button" class="button" aria-expanded={isOpen} onClick={() => setQuery({ [rowsParam]: isOpen ? '' : String(usualRows) })}>
          {isOpen ? 'Hide' : 'Show'} customers
        </button>
      </p>
      {isOpen && <Customers of={{ slo: o.name }} request={`slo ${o.name}`} version={version} name={o.name} failures={failures} door={doorTo(subjectOf(o), o.environment ?? '', failing)} />}
    </>
  );
}
