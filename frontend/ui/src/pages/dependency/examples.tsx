import type { Example } from '../../api/statements';
import { href } from '../../state/router';
import { formatSeconds } from '../../model/figures';

/** Links to spans, each in its trace. */
export function Examples({ list }: { list: Example[] }) {
  return (
    <span class="dependency-examples">
      {list.map((e) => <a key={e.is} href={href(`/trace/${e.traceId}`, { span: e.spanId })}>{e.is} {formatSeconds(e.duration)}</a>)}
    </span>
  );
}
