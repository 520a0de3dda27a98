import { ending } from '../../../model/otlp';
import { otherOutcome, outcomeWords } from '../../../model/outcomes';
import { formatDuration, groupDigits } from '../../../model/format';
import { peerToShow } from '../../../model/peer';
import type { Group } from '../../../model/repeats';
import { nameOf, serviceOf } from '../../../model/trace';
import { serviceColor } from '../../../components/service-colors';
import { hasWarning } from '../../../model/warnings';
import type { Analysis } from '../analysis';
import { barOf } from './bar';
import type { Window } from './window';

/** Height of a row; styles/tokens.css has the same as --row. */
export const rowHeight = 24;

export interface RowProps {
  analysis: Analysis;
  span: number;
  row: number;
  window: Window;
  /** Width of the time column. */
  pixels: number;
  /** Pixels by which each level is indented. */
  indent: number;
  folded: boolean;
  /** Whether the siblings that the span stands for have their own rows. */
  unfolded: boolean;
  selected: boolean;
  /** null if there is no find query. */
  match: boolean | null;
}

/** One span's row. It uses few elements, because scrolling creates new rows at every step. */
export function Row({ analysis, span: i, row, window: w, pixels, indent, folded, unfolded, selected, match }: RowProps) {
  const { t, warnings, repeats } = analysis;
  const kids = t.children[i] > 0;
  const service = serviceOf(t, i);
  const parent = t.parent[i];
  const error = t.error[i] === 1;
  const other = otherOutcome(t.spans[i][ending]?.outcome);
  const color = serviceColor(service);
  const hidden = folded ? t.size[i] - 1 : 0;
  const note = analysis.notes?.get(t.spans[i].spanId);
  const peer = note ? '' : peerToShow(t, i, folded);
  const group = repeats.groups.get(i);
  const usual = repeats.outliers.get(i);
  return (
    <div role="row" id={`span-${i}`} data-span={i} class={`row${selected ? ' selected' : ''}${match === null ? '' : match ? ' match' : ' other'}`}
      aria-rowindex={row + 2} aria-level={t.depth[i] + 1} aria-selected={selected} aria-expanded={kids ? !folded : undefined}
      style={{ top: `${row * rowHeight}px`, '--color': color, '--indent': `${t.depth[i] * indent}px` }}>
      <div role="gridcell" class="name" title={`${service}: ${nameOf(t, i)}${peer && ` → ${peer}`}${note ? ` (${note})` : ''}`}>
        {kids ? <i class={folded ? 'toggle folded' : 'toggle'} /> : <i class="leaf" />}
        <b class={parent >= 0 && t.service[parent] === t.service[i] ? 'same' : ''}>{service}</b>
        <bdi>{nameOf(t, i)}</bdi>
        {peer && <span class="peer">→ <bdi>{peer}</bdi></span>}
        {note && <bdi class="model-note">{withoutNamed(note, nameOf(t, i))}</bdi>}
        {hidden > 0 && <span class="hidden-count" title={`${groupDigits(hidden)} collapsed spans`}>+{groupDigits(hidden)}</span>}
        {group && (
          <span class="hidden-count repeats" title={`${unfolded ? 'Collapse' : 'Expand'} ${groupDigits(group.count)} similar spans (*)`}>
            ×{groupDigits(group.count)}<span> · {formatDuration(group.total)} in total</span>
          </span>
        )}
        {usual !== undefined && <span class="hidden-count outlier" title="Much slower than similar spans">▲<span> usually {formatDuration(usual)}</span></span>}
        {other && <span class="hidden-count" title={outcomeWords[other].meaning}>{other}</span>}
        {error && <span class="mark error" role="img" aria-label="error" title="Error" />}
        {hasWarning(warnings, i) && <span class="mark warn" role="img" aria-label="warning" title="Warning" />}
      </div>
      <TimeCell analysis={analysis} span={i} window={w} pixels={pixels} group={unfolded ? undefined : group} />
    </div>
  );
}

/** Drops the parts of a note that the span's name has too, which is usually the model. */
const withoutNamed = (note: string, name: string): string => note.split(' · ').filter((part) => !name.endsWith(part)).join(' · ');

/** Room for a label such as "12.4 ms". */
const labelPixels = 58;

function TimeCell({ analysis, span: i, window: w, pixels, group }: { analysis: Analysis; span: number; window: Window; pixels: number; group?: Group }) {
  const { t } = analysis;
  const label = formatDuration(t.end[i] - t.begin[i]);
  const bar = barOf(analysis, i, w, pixels);
  const percent = (length: number): string => `${Math.max(0, (100 * length) / (w.to - w.from))}%`;
  const stretch = group && <i class="repeated" style={{ left: percent(group.begin - w.from), right: percent(w.to - group.end) }} />;
  if (!bar) return <div role="gridcell" class="time" aria-label={label}>{stretch}{t.end[i] < w.from ? <i class="outside left" /> : <i class="outside right" />}</div>;
  const end = Math.min(100, bar.left + bar.width);
  const begin = Math.max(0, bar.left);
  // After the bar if there is room, else before it, else at its beginning.
  const after = ((100 - end) / 100) * pixels > labelPixels;
  const before = !after && (begin / 100) * pixels > labelPixels;
  // Use pixels, because a padding percentage is relative to the whole row.
  const place = after
    ? { paddingLeft: `${(end / 100) * pixels + 6}px` }
    : before ? { paddingRight: `${(1 - begin / 100) * pixels + 6}px`, textAlign: 'right' } : { paddingLeft: `${(begin / 100) * pixels + 6}px` };
  return (
    <div role="gridcell" class="time" style={place}>
      {stretch}
      <i class={t.error[i] ? 'bar erred' : 'bar'} style={{
        left: `${bar.left}%`, width: `${bar.width}%`,
        '--fill': bar.fill || 'none', '--path': bar.critical || 'none', '--events': bar.events || 'none',
      }} />
      {after || before ? label : <span class="length">{label}</span>}
    </div>
  );
}
