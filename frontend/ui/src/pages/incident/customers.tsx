import { getCustomers } from '../../api/incidents';
import { useCached } from '../../api/use-cached';
import { href } from '../../state/router';
import { Answered } from '../../components/answered';
import type { Incident } from '../../model/answers';
import { plural } from '../../model/format';
import { versionOf } from './difference';

const traceWords = { lost: 'failed trace', delayed: 'slow trace', queued: 'trace' };

/** Lists the customers whom an incident has hit most often. Their names are read from the spans, and stored nowhere. */
export function Customers({ of: i }: { of: Incident }) {
  const { affected } = i.finding;
  const got = useCached(`customers ${i.id} ${i.tenant}`, versionOf(i), (signal) =>
    getCustomers({ incident: i.id, environment: '', ...(i.tenant && { tenant: i.tenant }) }, signal));
  return (
    <section class="panel" aria-label="Most affected">
      <div class="panel-head">
        <h2>Most affected</h2>
        <p class="quiet">{got.state === 'loaded' && got.answer.value.count && `Of ${got.answer.value.count}, `}by <bdi>{affected?.attribute}</bdi></p>
      </div>
      <Answered of={got} what="the customers">
        {({ customers, start, end, atLeast, approximate }) => (customers.length === 0 ? <p class="nothing">Their spans have expired, or you may not see them.</p> : (
          <ol class="incident-facts incident-customers">
            {customers.map((c) => (
              <li key={c.name}>
                <bdi>{c.name}</bdi>
                <a href={href('/search', { q: c.query, start: `${start}000`, end: `${end}000`, environment: '' })}>
                  {atLeast ? 'at least ' : approximate && 'about '}{plural(c.traces, traceWords[affected?.harm ?? 'queued'])}
                </a>
              </li>
            ))}
          </ol>
        ))}
      </Answered>
    </section>
  );
}
