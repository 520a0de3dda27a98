import type { Breakdown, Example, SideName } from '../../api/breakdown';
import { href } from '../../state/router';
import { ServiceName } from '../../components/service-name';
import { formatSeconds } from '../../model/figures';
import { sideTitles, type View } from './address';
import type { Path } from './tree';

/** What all panels show. */
export interface Scene {
  view: View;
  breakdown: Breakdown;
  paths: Path[];
  /** The sides that have requests. */
  sides: SideName[];
  titles: Record<SideName, string>;
  /** Whether both sides have requests. */
  compared: boolean;
  /** The longer of the mean durations. */
  duration: number;
}

export function sceneOf(view: View, breakdown: Breakdown, paths: Path[]): Scene {
  const sides = (['selection', 'baseline'] as const).filter((side) => breakdown[side]?.requests);
  const duration = Math.max(breakdown.selection.duration, breakdown.baseline?.duration ?? 0);
  // An address may name the client's side of a remote call.
  const [path, zoom] = [view.path, view.zoom].map((key) => paths.find((p) => p.client?.key === key)?.key ?? key);
  return { view: { ...view, path, zoom }, breakdown, paths, sides, titles: sideTitles(view), compared: sides.length > 1, duration };
}

export function operationName(p: Path): string {
  if (p.other) return 'Other calls';
  const peer = p.peers?.[0] ?? p.system;
  const system = p.system && p.system !== peer ? ` (${p.system})` : '';
  return (p.operation || '(no name)') + (peer ? ` → ${peer}${system}` : '');
}

/** alone is for a list that does not show the callers. */
export const PathName = ({ path, alone }: { path: Path; alone?: boolean }) => (
  <>
    <bdi class="breakdown-operation">{operationName(path)}</bdi>
    {!path.other && <span class="quiet"><ServiceName name={path.service} serviceNamespace={path.serviceNamespace} /></span>}
    {alone && path.within && <span class="quiet breakdown-within">under <bdi>{operationName(path.within)}</bdi></span>}
  </>
);

export const formatChange = (seconds: number): string => (seconds === 0 ? '0' : `${seconds < 0 ? '−' : '+'}${formatSeconds(Math.abs(seconds))}`);

/** A change of time, in the colour that it has in the flame graph. */
export const Change = ({ seconds }: { seconds: number }) => <b class={seconds < 0 ? 'breakdown-less' : 'breakdown-more'}>{formatChange(seconds)}</b>;

export const exampleHref = (e: Example): string => href(`/trace/${e.traceId}`, { span: e.spanId });

export const Examples = ({ list, timed }: { list: Example[]; timed?: boolean }) => (
  <span class="breakdown-examples">
    {list.map((e) => <a key={e.why} href={exampleHref(e)} title={`A call of ${formatSeconds(e.duration)}`}>{e.why}{timed && ` (${formatSeconds(e.duration)})`}</a>)}
  </span>
);
