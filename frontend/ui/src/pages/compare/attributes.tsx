import { useMemo } from 'preact/hooks';
import type { Diff, DiffAttribute } from '../../api/compare';
import { setQuery, useLocation } from '../../state/router';
import { useGradual } from '../../components/use-gradual';
import { plural } from '../../model/format';
import { spanHref } from './sides';

/** The number of attributes shown initially. */
const atFirst = 8;

/** Lists the attributes that differ, most relevant first. */
export function Attributes({ diff }: { diff: Diff }) {
  const all = useLocation().query.get('attributes') === 'all';
  const rows = useMemo(() => (all ? diff.attributes : diff.attributes.filter((a) => !a.incidental).slice(0, atFirst))
    .map((a) => <Row diff={diff} attribute={a} />), [diff, all]);
  const drawn = useGradual(rows, 10);
  const rest = diff.attributes.length - rows.length;
  return (
    <section class="panel" aria-labelledby="compare-attributes">
      <div class="panel-head">
        <h2 id="compare-attributes">Attributes that differ</h2>
        <span class="quiet">
          {diff.attributes.length === 0 ? 'No attributes differ on the calls that both traces make.' : rows.length === 0 ? 'Only IDs, times and instances.' : 'Versions, regions, flags and errors come first. IDs, times and instances come last.'}
          {all && diff.omittedAttributes && ` ${plural(diff.omittedAttributes, 'more is', 'more are')} left out.`}
        </span>
        {(all || rest > 0) && <button type="button" class="button" onClick={() => setQuery({ attributes: all ? '' : 'all' })}>{all ? 'Show fewer' : `Show ${rest} more`}</button>}
      </div>
      {rows.length > 0 && (
        <div class="figures-frame">
          <table class="figures compare-attributes" aria-labelledby="compare-attributes">
            <thead><tr><th scope="col">Attribute</th><th scope="col">In A</th><th scope="col">In B</th><th scope="col">Where</th></tr></thead>
            <tbody>{drawn}</tbody>
          </table>
        </div>
      )}
    </section>
  );
}

function Row({ diff, attribute: a }: { diff: Diff; attribute: DiffAttribute }) {
  const row = diff.rows[a.rows[0]];
  const value = (text: string | null, to: string) => (text ? <a class="mono" href={to}><bdi>{text}</bdi></a> : <span class="quiet">{text === null ? 'absent' : 'empty'}</span>);
  return (
    <tr class={row.cause && !a.incidental ? 'cause' : ''}>
      <th scope="row" class="mono">{a.scope && <span class="quiet">{a.scope}.</span>}<bdi>{a.key}</bdi></th>
      <td>{value(a.a, spanHref(diff.a, row.a!.span))}</td>
      <td>{value(a.b, spanHref(diff.b, row.b!.span))}</td>
      <td>
        <bdi>{row.service}</bdi>
        {a.scope !== 'resource' && <span class="quiet"> <bdi>{row.name}</bdi>{a.rows.length > 1 && ` and ${a.rows.length - 1} more`}</span>}
      </td>
    </tr>
  );
}
