import type { ComponentChildren } from 'preact';
import { Ended } from '../../components/overview/rows-table';
import { useVisibleRows } from '../../components/use-visible-rows';
import type { CountedSpans } from '../../model/counted';
import { busiestOf } from '../../model/figures';
import type { Health } from '../../model/service-map';
import { FailedStage, Figure } from '../map/node-name';
import { beforeText, figures, toneOfFigure } from '../map/words';

interface Props<T> {
  title: string;
  /** The heading of the first column. */
  of: string;
  rows: T[];
  name: (row: T) => ComponentChildren;
  spans: (row: T) => CountedSpans;
}

/** Lists nodes or edges with the figures that the map shows for them. */
export function HealthTable<T extends Health>({ title, of, rows, name, spans }: Props<T>) {
  const [shown, end] = useVisibleRows(rows.length);
  const busiest = busiestOf(rows.map((r) => r.now));
  return (
    <section class="panel" aria-label={title}>
      <div class="panel-head"><h2>{title}</h2></div>
      {rows.length === 0 ? <p class="nothing">None in this time range.</p> : (
        <div class="figures-frame">
          <table class="figures">
            <thead><tr><th scope="col">{of}</th>{figures.map((f) => <th key={f.name} scope="col" class="number">{f.name}</th>)}</tr></thead>
            <tbody>
              {rows.slice(0, shown).map((r, i) => (
                <tr key={i}>
                  <th scope="row"><div class="row-name">{name(r)}<FailedStage of={r} /></div><Ended of={r} /></th>
                  {figures.map((f) => (
                    <td key={f.name} class="number">
                      {toneOfFigure(r, f) && r.before && !r.problem && <span class="quiet">{beforeText(f, r, busiest)} → </span>}
                      <span class={toneOfFigure(r, f) && 'bad'}><Figure figure={f} of={r} spans={spans(r)} busiest={busiest} /></span>
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
          <div ref={end} />
        </div>
      )}
    </section>
  );
}
