import { getNotices, type Notice } from '../../api/instrumentation';
import { useCached } from '../../api/use-cached';
import type { ShownRange } from '../../state/range';
import { href } from '../../state/router';
import { clockRange } from '../../model/figures';
import { groupDigits } from '../../model/format';
import type { ServiceID } from '../../model/services';

/** The check reads spans and its result changes slowly, so it is repeated less often than the page refreshes. */
const freshMillis = 5 * 60_000;

/** What is wrong with a service's instrumentation. It renders nothing unless there are notices, or some may be missing. */
export function Instrumentation({ service, range }: { service: ServiceID; range: ShownRange }) {
  const version = String(Math.floor(Number(range.version) / freshMillis));
  const got = useCached(`instrumentation ${range.name} ${JSON.stringify(service)}`, version, (signal) => getNotices(range, service, signal));
  if (got.state !== 'loaded') return null;
  const { notices, screened } = got.answer.value;
  if (notices.length === 0 && !screened) return null;
  return (
    <section class="panel notices" aria-label="Instrumentation">
      <div class="panel-head"><h2>Instrumentation</h2></div>
      {notices.map((n) => <Item key={JSON.stringify([n.kind, n.caller, n.callee])} notice={n} />)}
      {screened && <p class="nothing">A sample of the spans shows no {notices.length > 0 && 'other '}faults. It can miss those in under 1 % of the requests.</p>}
    </section>
  );
}

/** These put all numbers of the page in doubt, so their remedies are shown at once. */
const aboutRequests: Notice['kind'][] = ['one-trace', 'no-requests', 'one-operation', 'counted-twice'];

function Item({ notice: n }: { notice: Notice }) {
  const remarks = [n.of && `of ${groupDigits(n.of)}`, n.sample && `in a sample from ${clockRange(n.start, n.end, true)}`].filter(Boolean);
  return (
    <details open={aboutRequests.includes(n.kind)}>
      <summary>{n.title} {remarks.length > 0 && <span class="quiet">({remarks.join(', ')})</span>}</summary>
      <dl>
        <dt>Effect</dt>
        <dd>{withCode(n.harm)}</dd>
        <dt>Remedy</dt>
        <dd>{withCode(n.remedy)}</dd>
        {n.examples.length > 0 && <dt>Example</dt>}
        {n.examples.map((e) => (
          <dd key={e.traceId}><a href={href(`/trace/${e.traceId}`, { span: e.spanId })}><bdi>{e.service}</bdi> › <bdi>{e.name || 'without a name'}</bdi></a></dd>
        ))}
      </dl>
    </details>
  );
}

const withCode = (text: string) => text.split('`').map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part));
