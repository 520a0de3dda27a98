import { href } from '../../state/router';
import { Customers } from '../../components/customers';
import type { Door } from '../../components/customers/door';
import type { Incident } from '../../model/answers';
import { versionOf } from './difference';

const headings = { lost: 'Failed requests', delayed: 'Slow requests', queued: 'Requests whose messages waited' };

const door: Door = ({ query, start, end }, c, _, text) =>
  <a href={href('/search', { q: `(${query}) | ${c.filter}`, start: `${start}000`, end: `${end}000`, environment: '' })}>{text}</a>;

/** The customers whom an incident has hit. */
export function IncidentCustomers({ of: i }: { of: Incident }) {
  const of = { incident: i.id, environment: '', ...(i.tenant && { tenant: i.tenant }) };
  return <Customers of={of} request={`${i.id} ${i.tenant}`} version={versionOf(i)} name={`incident ${i.id}`} door={door} harmed={headings[i.finding.affected?.harm ?? 'queued']} />;
}
