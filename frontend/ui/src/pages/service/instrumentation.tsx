import { getNotices, type Notice } from '../../api/instrumentation';
import { useCached } from '../../api/use-cached';
import type { ShownRange } from '../../state/range';
import { href } from '../../state/router';
import { CopyButton } from '../../components/copy-button';
import { clockRange } from '../../model/figures';
import { groupDigits } from '../../model/format';
import type { ServiceID } from '../../model/services';

/** The check reads spans and its result changes slowly, so it is repeated less often than the page refreshes. */
const freshMillis = 5 * 60_000;

interface Props {
  service: ServiceID;
  range: ShownRange;
  environment?: string;
  /** Selects the notices for a page that is not about the whole service. */
  only?: (n: Notice) => boolean;
}

/** What is wrong with a service's instrumentation. It renders nothing unless there are notices, or some may be missing. */
export function Instrumentation({ service, range, environment, only }: Props) {
  const version = String(Math.floor(Number(range.version) / freshMillis));
  const key = `instrumentation ${range.name} ${JSON.stringify([service, environment])}`;
  const got = useCached(key, version, (signal) => getNotices(range, service, environment, signal));
  if (got.state !== 'loaded') return null;
  const notices = only ? got.answer.value.notices.filter(only) : got.answer.value.notices;
  const screened = got.answer.value.screened && !only;
  if (notices.length === 0 && !screened) return null;
  return (
    <section class="panel notices" aria-label="Instrumentation">
      <div class="panel-head"><h2>Instrumentation</h2></div>
      {notices.map((n) => <Item key={JSON.stringify([n.kind, n.caller, n.callee])} notice={n} />)}
      {screened && <p class="nothing">A sample of the spans shows no {notices.length > 0 && 'other '}faults. It can miss those in under 1 % of the requests.</p>}
    </section>
  );
}

const aboutFailures: Notice['kind'][] = ['hidden-failures', 'unnamed-graphql'];

/** Selects the notices that say that an operation, or else any, has failures that do not count. */
export const hidingFailures = (operation?: string) => (n: Notice): boolean =>
  aboutFailures.includes(n.kind) && (operation === undefined || Boolean(n.operations?.includes(operation)));

/** These put all numbers of the page in doubt, so their remedies are shown at once. */
const aboutRequests: Notice['kind'][] = ['one-trace', 'no-requests', 'one-operation', 'counted-twice', ...aboutFailures];

const indented = (depth: number, lines: string[]): string[] => lines.map((line) => '  '.repeat(depth) + line);

/** Returns the YAML for a Collector. Each statement has its own list, because one about events would make the others skip spans without any. */
const transformOf = (statements: string[]): string[] =>
  ['processors:', '  transform/clew:', '    error_mode: ignore', '    trace_statements:', ...indented(3, statements.map((s) => `- statements: ['${s}']`))];

/** Returns the YAML for some lists of the limits. */
function limitsOf(lists: Record<string, string[] | undefined>): string[] {
  const item = (entry: string) => `- ${JSON.stringify(entry)}`;
  const keys = Object.entries(lists).flatMap(([key, entries]) => (entries ? [`${key}:`, ...indented(1, entries.map(item))] : []));
  return ['limits:', '  metrics:', ...indented(2, keys)];
}

function Lines({ what, lines }: { what: string; lines: string[] }) {
  const text = lines.join('\n');
  return <dd><div class="lines-to-copy"><pre dir="ltr">{text}</pre><CopyButton text={text} what={what} /></div></dd>;
}

function Item({ notice: n }: { notice: Notice }) {
  const remarks = [n.of && `of ${groupDigits(n.of)}`, n.sample && `in a sample from ${clockRange(n.start, n.end, true)}`].filter(Boolean);
  return (
    <details open={aboutRequests.includes(n.kind)}>
      <summary>{n.title} {remarks.length > 0 && <span class="quiet">({remarks.join(', ')})</span>}</summary>
      <dl>
        {n.operations && <><dt>Operations</dt><dd>{n.operations.map((o, i) => <span key={o}>{i > 0 && ', '}<bdi>{o}</bdi></span>)}</dd></>}
        <dt>Effect</dt>
        <dd>{withCode(n.harm)}</dd>
        <dt>Remedy</dt>
        <dd>{withCode(n.remedy)}</dd>
        {n.statements && <><dt>In a Collector</dt><Lines what="the statements" lines={transformOf(n.statements)} /></>}
        {(n.roles || n.outcomes) && <><dt>In Clew</dt><Lines what="the entries" lines={limitsOf({ roles: n.roles, outcomes: n.outcomes })} /></>}
        {n.examples.length > 0 && <dt>Example</dt>}
        {n.examples.map((e) => (
          <dd key={e.traceId}><a href={href(`/trace/${e.traceId}`, { span: e.spanId })}><bdi>{e.service}</bdi> › <bdi>{e.name || 'without a name'}</bdi></a></dd>
        ))}
        {n.operations && <><dt>To dismiss it</dt><Lines what="the dismissal" lines={limitsOf({ dismissed_notices: n.dismissals })} /></>}
      </dl>
    </details>
  );
}

const withCode = (text: string) => text.split('`').map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part));
