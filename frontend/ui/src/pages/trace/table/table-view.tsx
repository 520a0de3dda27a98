import type { Show, Shown } from '../address';
import type { Analysis } from '../analysis';
import { SpanTable } from './span-table';
import { StatsTable } from './stats-table';

const kinds: [Shown['by'], string][] = [['operation', 'By operation'], ['service', 'By service'], ['span', 'Each span']];

interface Props {
  analysis: Analysis;
  marked: Uint8Array | null;
  /** -1: none. */
  selected: number;
  by: Shown['by'];
  sort: string;
  show: Show;
  onSpan: (i: number) => void;
}

/** The Table tab. */
export function TableView(p: Props) {
  const { by: kind, show } = p;
  const onSort = (sort: string): void => show({ sort });
  return (
    <div class="tables">
      <div class="table-bar">
        <div class="choice" role="group" aria-label="Rows">
          {kinds.map(([k, label]) => <button key={k} type="button" aria-pressed={k === kind} onClick={() => show({ by: k })}>{label}</button>)}
        </div>
      </div>
      {kind === 'span' ? <SpanTable {...p} onSort={onSort} /> : <StatsTable {...p} by={kind} onSort={onSort} />}
    </div>
  );
}
