import { useRange } from '../../state/range';
import { Customers } from '../../components/customers';
import { doorTo } from '../../components/customers/door';
import { callsSelection, subjectLabel, type TabProps } from '../../model/subject';
import { rangeParams } from '../../model/time-range';

/** The customers of a service or an operation. */
export function CustomersTab({ subject }: Required<TabProps>) {
  const range = useRange();
  const of = callsSelection(subject);
  return <Customers of={{ ...of, ...rangeParams(range) }} request={JSON.stringify([of, range.name])} version={range.version} name={subjectLabel(subject)} door={doorTo(subject)} />;
}
