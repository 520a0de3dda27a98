import type { Finding } from '../../model/answers';
import { affectedCallers, affectedWords, nameInText, withNames } from '../../model/findings';
import type { TimeRange } from '../../model/time-range';
import { callerHref } from './finding-links';

interface Props {
  of: Finding;
  /** With a range, the affected callers are links. */
  range?: TimeRange;
  /** Stands in for a cause whose traces are being read. */
  pending?: string;
}

/** The impact, the cause and the evidence of an incident, in the server's words. */
export function Lines({ of: f, range, pending }: Props) {
  if (!f.lines) return <p>{withNames(f, f.summary)}</p>;
  const { impact, cause, evidence } = f.lines;
  return (
    <dl class="finding-lines">
      <dt>Impact</dt><dd>{range ? <Impact of={f} text={withNames(f, impact)} range={range} /> : withNames(f, impact)}</dd>
      <dt>Cause</dt><dd>{(f.causeUnread && pending) || withNames(f, cause)}</dd>
      <dt>Evidence</dt><dd>{withNames(f, evidence)}</dd>
    </dl>
  );
}

/** The line below a title that stands without its three lines. */
export function Cause({ of: f }: { of: Finding }) {
  const text = f.lines && withNames(f, f.lines.cause);
  return text ? <p class="finding-cause">{text}</p> : null;
}

/** Links the names in the list of callers that ends an impact. */
function Impact({ of: f, text, range }: { of: Finding; text: string; range: TimeRange }) {
  const heading = `${affectedWords(f)}: `;
  const at = text.lastIndexOf(heading);
  if (at < 0) return <>{text}</>;
  const start = at + heading.length;
  const parts = text.slice(start).split(/(, | and |\.$)/).map((part) => {
    const name = affectedCallers(f).find((caller) => nameInText(caller) === part);
    return name ? <a key={name} href={callerHref(f, name, range)}>{part}</a> : part;
  });
  return <>{text.slice(0, start)}<span class="affected">{parts}</span></>;
}

/** The severity of an incident. It is grey once the incident has ended. */
export function Severity({ of: f, end }: { of: Finding; end?: number }) {
  return <span class={`severity ${f.severity} ${end ?? f.until ? 'over' : ''}`}>{f.severity}</span>;
}
