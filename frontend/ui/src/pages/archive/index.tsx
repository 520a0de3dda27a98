import { useState } from 'preact/hooks';
import { getArchive, type Archive, type ArchivedTrace } from '../../api/archive';
import { useAnswer } from '../../api/use-answer';
import { href } from '../../state/router';
import { Answered } from '../../components/answered';
import { ArchiveDialog } from '../../components/archive-dialog';
import { ServiceName } from '../../components/service-name';
import { useTitle } from '../../components/use-title';
import { useVisibleRows } from '../../components/use-visible-rows';
import { formatSize } from '../../model/bytes';
import { clockTime, formatSeconds } from '../../model/figures';
import { groupDigits } from '../../model/format';

/** The archived traces of the tenant. */
export default function ArchivePage() {
  useTitle('Archive');
  const got = useAnswer('archive', getArchive);
  return (
    <div class="page">
      <div class="page-head"><h1>Archive</h1></div>
      <Answered of={got} what="the archive">{(archive) => <List archive={archive} onChange={got.again} />}</Answered>
    </div>
  );
}

function List({ archive: { traces, maxTraces, maxBytes, readOnly }, onChange }: { archive: Archive; onChange: () => void }) {
  const [open, setOpen] = useState<ArchivedTrace>();
  const [shown, end] = useVisibleRows(traces.length);
  if (traces.length === 0) return <p class="panel nothing" role="status">No trace is archived. To keep one beyond its retention, open it and choose Archive.</p>;
  return (
    <section class="panel" aria-label="Archived traces">
      <div class="panel-head">
        <h2>Kept beyond their retention</h2>
        <p class="headline">{groupDigits(traces.length)} of {groupDigits(maxTraces)} traces, {formatSize(traces.reduce((n, t) => n + t.bytes, 0))} of {formatSize(maxBytes)}</p>
      </div>
      <div class="figures-frame">
        <table class="figures archive-table">
          <thead>
            <tr>
              {['Trace', 'Reason', 'By'].map((name) => <th key={name} scope="col">{name}</th>)}
              {['Archived', 'Start', 'Duration', 'Spans'].map((name) => <th key={name} scope="col" class="number">{name}</th>)}
              <td />
            </tr>
          </thead>
          <tbody>
            {traces.slice(0, shown).map((t) => (
              <tr key={t.traceId}>
                <th scope="row">{t.service && <><ServiceName name={t.service} />{' '}</>}<a href={href(`/trace/${t.traceId}`)}><bdi>{t.name || t.traceId}</bdi></a></th>
                <td class="archive-reason">{t.reason ? <bdi>{t.reason}</bdi> : <span class="quiet">–</span>}{t.reasonBy && <p class="quiet">changed by <bdi>{t.reasonBy}</bdi></p>}</td>
                <td>{t.by ? <bdi>{t.by}</bdi> : <span class="quiet">–</span>}</td>
                <td class="number">{clockTime(t.at)}</td>
                <td class="number">{clockTime(t.start)}</td>
                <td class="number">{formatSeconds(t.duration)}</td>
                <td class="number">{groupDigits(t.spans)}{t.truncated && <span class="bad"> (too large for its late spans)</span>}</td>
                <td class="number">{!readOnly && <button type="button" class="text-link" aria-label={`Edit or release ${t.traceId}`} onClick={() => setOpen(t)}>Edit or release</button>}</td>
              </tr>
            ))}
          </tbody>
        </table>
        <div ref={end} />
      </div>
      {open && <ArchiveDialog id={open.traceId} entry={open} onChange={onChange} close={() => setOpen(undefined)} />}
    </section>
  );
}
