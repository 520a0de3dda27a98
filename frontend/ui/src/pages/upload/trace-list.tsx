import { useState } from 'preact/hooks';
import { href } from '../../state/router';
import { ServiceName } from '../../components/service-name';
import type { FileTrace } from '../../model/files';
import { formatDuration, formatTime, groupDigits, plural } from '../../model/format';

/** The number of rows added at a time. */
const page = 100;

/** The traces of the files, the newest first. */
export function TraceList({ traces }: { traces: FileTrace[] }) {
  const [shown, setShown] = useState(page);
  return (
    <section class="panel" aria-labelledby="file-traces">
      <div class="panel-head"><h2 id="file-traces">{plural(traces.length, 'trace')}</h2></div>
      <div class="figures-frame">
        <table class="figures">
          <thead>
            <tr><th>Trace</th><th class="when">Start</th><th class="number">Duration</th><th class="number">Spans</th><th class="number">Errors</th></tr>
          </thead>
          <tbody>
            {traces.slice(0, shown).map((t) => (
              <tr key={t.id}>
                <td><a href={href('/upload', { trace: t.id })} title={t.id}><ServiceName name={t.service} /> <bdi>{t.name}</bdi></a></td>
                <td>{formatTime(t.start)}</td>
                <td class="number">{formatDuration(t.duration)}</td>
                <td class="number">{groupDigits(t.spans)}</td>
                <td class={t.errors > 0 ? 'number bad' : 'number quiet'}>{groupDigits(t.errors)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {shown < traces.length && <button type="button" class="text-link" onClick={() => setShown(shown + page)}>Show more ({groupDigits(traces.length - shown)} left)</button>}
    </section>
  );
}
