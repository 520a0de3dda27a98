import type { ComponentChildren } from 'preact';
import type { Customer, CustomerList } from '../../api/customers';
import type { Subject } from '../../model/subject';
import { fixedRange } from '../../model/time-range';
import { Count } from '../doors';

/** Links some text to the traces of a customer's requests, or to those of its failed ones. */
export type Door = (list: CustomerList, customer: Customer, failed: boolean, text: ComponentChildren) => ComponentChildren;

/** Leads to the Traces tab of a subject. An SLO gives its environment, and the link then also has the list's time range.
 * `failing` is the adjective for the requests that count as failures. */
export const doorTo = (subject: Subject, environment?: string, failing = 'failed'): Door => (list, c, failed, text) => {
  const q = `${failed ? list.failedQuery : list.query} | ${c.filter}`;
  const what = `${failed ? `${failing} ` : ''}requests ${c.name ? `of ${c.name}` : 'without a customer'}`;
  const own = environment !== undefined && { params: { environment }, range: fixedRange(list.start, list.end) };
  return <Count n={failed ? c.failures ?? 0 : c.requests} of={{ subject, q, what, time: list }} {...own}>{text}</Count>;
};
