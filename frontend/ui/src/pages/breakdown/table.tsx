import { useMemo, useState } from 'preact/hooks';
import type { PathFigures } from '../../api/breakdown';
import { setQuery } from '../../state/router';
import { useGradual } from '../../components/use-gradual';
import { formatNumber, formatPercent, formatSeconds } from '../../model/figures';
import { Change, Examples, formatChange, operationName, PathName, type Scene } from './parts';
import { groupDigits } from '../../model/format';
import { isNoticeable, type Path } from './tree';

interface Column {
  name: Exclude<keyof PathFigures, 'examples'>;
  title: string;
  what: string;
  format: (value: number) => string;
}

const columns: Column[] = [
  { name: 'share', title: 'Share', what: 'Share of the critical path, with the calls below it', format: formatPercent },
  { name: 'critical', title: 'Critical', what: 'Time on the critical path, without the calls below it. The column adds up to the duration of a request', format: formatSeconds },
  { name: 'calls', title: 'Calls', what: 'Calls per request', format: formatNumber },
  { name: 'own', title: 'Self time', what: 'Time in which no child span ran', format: formatSeconds },
  { name: 'waiting', title: 'Waiting', what: 'Time in which a child span ran', format: formatSeconds },
];

const firstRows = 60;
const deepestIndent = 12;

/** Lists all call paths, as a tree or sorted by a column. */
export function PathsTable({ scene }: { scene: Scene }) {
  const { paths, compared, view: { sort } } = scene;
  const [side] = scene.sides;
  const [all, setAll] = useState(false);
  const column = columns.find((c) => c.name === sort);
  const sortValue = column ? (p: Path) => p[side]?.[column.name] ?? 0 : compared && sort === 'change' ? (p: Path) => Math.abs(p.change) : null;
  const rows = useGradual(useMemo(() => {
    const sorted = sortValue ? [...paths].sort((a, b) => sortValue(b) - sortValue(a)) : paths;
    return (all ? sorted : sortValue ? sorted.slice(0, firstRows) : largest(paths)).map((p) => (
      <tr key={p.key}>
        <th scope="row" title={p.caller ? `${operationName(p)}, called by ${operationName(p.caller)}` : operationName(p)}>
          <div class="breakdown-name" style={{ '--depth': sortValue ? 0 : Math.min(p.depth, deepestIndent) }}>
            {!sortValue && <span class="sr-only">Level {p.depth + 1}: </span>}<PathName path={p} alone={Boolean(sortValue)} />
          </div>
        </th>
        {compared && <td class="number">{isNoticeable(p, scene.duration) ? <Change seconds={p.change} /> : <span class="quiet">{formatChange(p.change)}</span>}</td>}
        {columns.map((c) => {
          const text = (f?: PathFigures): string => (f ? c.format(f[c.name] ?? 0) : '–');
          return <td key={c.name} class="number">{compared && text(p.baseline) !== text(p[side]) && <span class="quiet">{text(p.baseline)} → </span>}{text(p[side])}</td>;
        })}
        <td><Examples list={(p.selection ?? p.baseline)?.examples ?? []} /></td>
      </tr>
    ));
  }, [paths, sort, all]), 20);
  const head = (name: string, title: string, what: string) => (
    <th key={name} scope="col" class={name && 'number'} aria-sort={name && name === sort ? 'descending' : undefined}>
      <button type="button" title={what} onClick={() => setQuery({ sort: name })}>{title}</button>
    </th>
  );
  return (
    <section class="panel" aria-label="Call paths">
      <div class="panel-head">
        <h2>Call paths</h2>
        <p class="quiet">Means per request{compared && <>: <bdi>{scene.titles.baseline}</bdi> → <bdi>{scene.titles.selection}</bdi></>}</p>
      </div>
      <div class="figures-frame">
        <table class="figures breakdown-table">
          <thead>
            <tr>
              {head('', 'Call path', 'Show as a tree')}
              {compared && head('change', 'Change', 'Difference on the critical path, without the calls below it')}
              {columns.map((c) => head(c.name, c.title, c.what))}
              <th scope="col">Examples</th>
            </tr>
          </thead>
          <tbody>{rows}</tbody>
        </table>
      </div>
      {!all && paths.length > firstRows && <p class="nothing"><button type="button" class="button" onClick={() => setAll(true)}>Show all {groupDigits(paths.length)} call paths</button></p>}
    </section>
  );
}

/** Returns the paths with the most work, in the order of the tree. A parent has at least the work of its child. */
function largest(paths: Path[]): Path[] {
  const work = (p: Path): number => Math.max(p.work.selection, p.work.baseline);
  return [...paths].sort((a, b) => work(b) - work(a)).slice(0, firstRows).sort((a, b) => a.id - b.id);
}
