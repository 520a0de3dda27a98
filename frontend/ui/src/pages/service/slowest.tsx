import { truncationNote } from '../../api/lacks';
import { getSlowest } from '../../api/slowest';
import { useCached } from '../../api/use-cached';
import type { ShownRange } from '../../state/range';
import { href } from '../../state/router';
import { Answered } from '../../components/answered';
import { subjectHref } from '../../components/doors';
import { clockTime } from '../../model/figures';
import { formatDuration } from '../../model/format';
import { callsSelection, type ServiceSubject } from '../../model/subject';
import { Outcome } from '../search/outcome';
import { traceHref } from '../search/trace-href';

/** The traces with the slowest calls of a service or an operation. */
export function Slowest({ subject, range }: { subject: ServiceSubject; range: ShownRange }) {
  const selection = callsSelection(subject);
  const got = useCached(`slowest ${range.name} ${JSON.stringify(selection)}`, range.version, (signal) => getSlowest(selection, range, 5, signal));
  const note = got.state === 'loaded' && truncationNote(got.answer.value);
  return (
    <section class="panel" aria-label="Slowest traces">
      <div class="panel-head">
        <h2>Slowest traces</h2>
        {got.state === 'loaded' && <a class="next" href={subjectHref(subject, 'traces', { sort: 'slowest' })}>More</a>}
      </div>
      <Answered of={got} what="traces">
        {({ traces }) => traces.length === 0 ? <p class="nothing">None in this time range.</p> : (
          <div class="figures-frame">
            <table class="figures">
              <thead><tr><th scope="col">Call</th><th scope="col" class="number">Duration</th><th scope="col" class="number">Start</th><td /></tr></thead>
              <tbody>
                {traces.map((t) => (
                  <tr key={t.traceId}>
                    <th scope="row">
                      <div class="row-name">
                        <a class="cut" href={traceHref(t)}><bdi>{t.match?.name || t.traceId}</bdi></a>
                        <Outcome of={t} />
                      </div>
                    </th>
                    <td class="number">{formatDuration((t.match ?? t).duration)}</td>
                    <td class="number">{clockTime(Number((t.match ?? t).start / 1_000_000n), true)}</td>
                    <td class="number"><a href={href('/compare', { a: t.traceId, ...(t.match && { span: t.match.spanId }) })}>Compare</a></td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        )}
      </Answered>
      {note && <p class="nothing">{note}.</p>}
    </section>
  );
}
