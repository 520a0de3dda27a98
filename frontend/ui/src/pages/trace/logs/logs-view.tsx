import { useMemo } from 'preact/hooks';
import { getLogSettings, type LogSettings } from '../../../api/log-settings';
import { useCached } from '../../../api/use-cached';
import { Icon } from '../../../components/icon';
import { groupDigits, plural } from '../../../model/format';
import { hiddenWords } from '../../../model/hidden';
import { manual } from '../../../model/manual';
import { recordsOf, searchedText, severities, severityOf, type Severity } from '../../../model/records';
import type { Trace } from '../../../model/trace';
import { namespaces } from '../../../state/login';
import type { Show } from '../address';
import { fits } from '../detail/filter';
import type { Source } from '../source';
import { RecordList } from './record-list';

const choices: [Severity, string][] = [['all', 'All'], ['info', 'Info and above'], ['warn', 'Warn and above'], ['error', 'Errors']];

interface Props {
  source: Source;
  t: Trace;
  filter: string;
  severity: Severity;
  show: Show;
  onSpan: (i: number) => void;
}

/** The Logs tab. */
export function LogsView({ source, t, filter, severity, show, onSpan }: Props) {
  const all = useMemo(() => recordsOf(t), [t]);
  const hidden = namespaces && !source.file && hiddenWords('Log records', namespaces);
  const isFiltered = filter.trim() !== '';
  const texts = useMemo(() => (isFiltered ? all.map((r) => searchedText(t, r)) : null), [all, isFiltered]);
  const list = useMemo(() => all.filter((r, k) => severityOf(r) >= severities[severity] && (!texts || fits(texts[k], filter))), [all, texts, filter, severity]);
  return (
    <div class="logs">
      {all.length > 0 && (
        <div class="table-bar">
          <div class="find">
            <Icon name="filter" />
            <input type="search" value={filter} placeholder="Filter the records" aria-label="Filter the records" dir="auto" spellcheck={false} autocomplete="off"
              onInput={(e) => show({ logFilter: e.currentTarget.value })} />
          </div>
          <div class="choice" role="group" aria-label="Severity">
            {choices.map(([s, label]) => <button key={s} type="button" aria-pressed={s === severity} onClick={() => show({ severity: s })}>{label}</button>)}
          </div>
          <span class="of" role="status">{list.length < all.length && `${groupDigits(list.length)} of `}{plural(all.length, 'record')}</span>
        </div>
      )}
      <div class="logs-body" tabIndex={0} role="group" aria-label="Log records">
        <RecordList t={t} list={list} since={t.start} onSpan={onSpan} />
        {all.length === 0 && !hidden && <NoRecords />}
        {hidden && <p class="callout"><Icon name="info" /><span>{hidden}</span></p>}
        {all.length > 0 && list.length === 0 && (
          <p class="logs-none">No record matches. <button type="button" class="text-link" onClick={() => show({ logFilter: '', severity: 'all' })}>Show all</button></p>
        )}
        <WithoutLevel count={all.filter((r) => r.lacksLevel).length} />
        {!source.file && <LeftOut traceID={source.id} />}
      </div>
    </div>
  );
}

function NoRecords() {
  return (
    <p class="logs-none">
      <strong>This trace has no log records.</strong> Clew keeps those that have a trace ID, if your SDK exports logs to it.
      A line from a <a href={`${manual}/collector.md#read-container-log-files`} target="_blank" rel="noreferrer">container's file</a> needs a field such
      as <code>trace_id</code>, or else the Collector's <code>regex_parser</code> or <code>trace_parser</code>.
    </p>
  );
}

function WithoutLevel({ count }: { count: number }) {
  if (count === 0) return null;
  return (
    <p class="callout">
      <Icon name="info" />
      <span>{plural(count, 'record')} had no level that Clew could read. Such records are listed only under All. To give them one, set their severity in the logger or the shipper.</span>
    </p>
  );
}

/** Says which records the tenant does not keep. It is only a hint, so a failure to load it is not reported. */
function LeftOut({ traceID }: { traceID: string }) {
  const got = useCached('log settings', traceID, getLogSettings);
  const hint = got.state === 'loaded' && hintOf(got.answer.value);
  return hint ? <p class="callout"><Icon name="info" />{hint}</p> : null;
}

function hintOf({ kept, errorsOnly, minSeverity }: LogSettings) {
  if (!kept) {
    return <span>This tenant keeps no new log records. To keep them, set <code>limits.logs.mode</code> to <code>enabled</code>. Rules that drop or hash attributes cover a body only if they name <code>event.log.body</code>.</span>;
  }
  if (errorsOnly) return <span>Only errors and exceptions are kept. To keep more from now on, set <code>limits.logs.errors_only</code> to <code>false</code>.</span>;
  if (minSeverity === 'all') return null;
  return <span>Records below {minSeverity.toUpperCase()} are not kept, except exceptions, OpenTelemetry's events and those in <code>limits.logs.keep_events</code>. To keep all from now on, set <code>limits.logs.min_severity</code> to <code>all</code>.</span>;
}
