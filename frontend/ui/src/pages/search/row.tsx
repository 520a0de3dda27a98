import { colorsInTrace } from '../../components/service-colors';
import { Icon } from '../../components/icon';
import { formatAgo, formatDuration, formatTime, groupDigits, plural } from '../../model/format';
import { headingOf, matchToShow, servicesOf } from '../../model/results';
import type { Match, TraceSummary } from '../../model/summaries';
import { Outcome } from './outcome';
import { traceHref } from './trace-href';

interface Props {
  trace: TraceSummary;
  slowest: number;
  now: number;
  /** A span to highlight when the trace opens. */
  span?: string;
  pointed: boolean;
  onPoint: (id: string | null) => void;
  onOpen: () => void;
}

const mostChips = 8;

/** Traces older than this are shown with their date. */
const day = 86_400_000;

/** One trace in the list. The whole row is a link, so that it can be opened in a new tab. */
export function TraceRow({ trace: t, slowest, now, span, pointed, onPoint, onOpen }: Props) {
  const services = servicesOf(t);
  const chips = services.slice(0, mostChips);
  const colors = colorsInTrace(chips.map((s) => s.name));
  const { service, operation } = headingOf(t);
  const match = matchToShow(t);
  const origin = t.outcome?.origin;
  const failure = origin && `${origin.service}: ${origin.message ?? origin.name}`;
  const time = formatTime(t.start);
  return (
    <li>
      <a class={`trace-row ${pointed ? 'pointed' : ''}`} data-trace={t.traceId} href={traceHref(t, span)}
        onClick={onOpen} onPointerEnter={() => onPoint(t.traceId)} onPointerLeave={() => onPoint(null)} onFocus={() => onPoint(t.traceId)} onBlur={() => onPoint(null)}>
        <span class="trace-what">
          <span class="trace-headline">
            {service
              ? <><bdi class="trace-root" title={service}>{service}</bdi><span class="sr-only">: </span><bdi class="trace-operation" title={operation}>{operation || 'no name'}</bdi></>
              : <span class="trace-root none">No root span</span>}
            <Outcome of={t} />
            {t.orphans > 0 && <span class="badge warn" title="Spans whose parent is not stored, or has not arrived yet"><Icon name="warning" />{plural(t.orphans, 'orphan')}</span>}
            {match && <FoundBy match={match} />}
          </span>
          <span class="chips">
            {failure && <bdi class={t.outcome?.failed ? 'trace-failure fatal' : 'trace-failure'} title={failure}>{failure}</bdi>}
            {chips.map((s, i) => (
              <span class={`chip ${s.errors ? 'error' : ''}`} key={s.name} title={s.errors ? `${s.name}: ${plural(s.spans, 'span')}, ${plural(s.errors, 'error')}` : `${s.name}: ${plural(s.spans, 'span')}`}>
                <span class="swatch" style={{ background: colors[i] }} /><bdi>{s.name}</bdi><b>{groupDigits(s.spans)}</b>{s.errors > 0 && <Icon name="error" />}
              </span>
            ))}
            {services.length > mostChips && <span class="chip more" title={services.slice(mostChips).map((s) => s.name).join(', ')}>{services.length - mostChips} more</span>}
          </span>
        </span>
        <span class="trace-spans">{groupDigits(t.spans)}<span class="unit"> {t.spans === 1 ? 'span' : 'spans'}</span></span>
        <span class="trace-duration">
          {formatDuration(t.duration)}
          <span class="duration-bar"><span style={{ width: `${Math.max(0.6, (100 * t.duration) / slowest)}%` }} /></span>
        </span>
        <span class="trace-start" title={time}>
          {formatAgo(t.start, now)}
          <span class="clock">{now - Number(t.start / 1_000_000n) < day ? time.slice(11) : time.slice(0, 16)}</span>
        </span>
      </a>
    </li>
  );
}

/** The span that has matched. */
function FoundBy({ match: m }: { match: Match }) {
  const found = (m.found ?? []).map((f) => `\n${f.key} = ${f.value}`).join('');
  return (
    <span class="trace-match" title={`Matches ${m.service}: ${m.name}${m.of > 1 ? `, one of ${groupDigits(m.of)} matching spans` : ''}${found}`}>
      <Icon name="right" /><span class="sr-only">matching span </span>
      <bdi>{m.service}</bdi><bdi>{m.name || 'no name'}</bdi>
      <span>{formatDuration(m.duration)}{m.of > 1 && ` +${groupDigits(m.of - 1)}`}</span>
    </span>
  );
}
