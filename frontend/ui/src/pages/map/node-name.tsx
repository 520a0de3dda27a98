import type { NodeKind } from '../../api/graph';
import { serviceColor } from '../../components/service-colors';
import { Count, OtherOutcomes } from '../../components/doors';
import type { CountedSpans } from '../../model/counted';
import { groupDigits } from '../../model/format';
import type { GraphNode, Health } from '../../model/service-map';
import { failedStageText, failsInStages, type figures, kindWords, mainFigures, toneOf, toneOfFigure } from './words';

// Drawn as icons are: on a grid of 16, with one stroke.
const shapes: Record<Exclude<NodeKind, 'service'> | 'namespace', string> = {
  database: 'M3 4c0-2.4 10-2.4 10 0S3 6.4 3 4v8c0 2.4 10 2.4 10 0V4M3 8c0 2.4 10 2.4 10 0',
  cache: 'M9 1.8 3.5 9h4L7 14.2 12.5 7h-4z',
  queue: 'M1.5 4.5h13v7h-13zM5 4.5v7M8.3 4.5v7M11.5 4.5v7',
  external: 'M4.5 12.5a3 3 0 0 1-.3-6 4 4 0 0 1 7.7.4 2.8 2.8 0 0 1-.2 5.6z',
  user: 'M8 2.2a2.7 2.7 0 1 0 0 5.4 2.7 2.7 0 0 0 0-5.4M2.8 13.8c.6-5 9.8-5 10.4 0',
  namespace: 'M2.5 2.5h4.5v4.5h-4.5zM9 2.5h4.5v4.5H9zM2.5 9h4.5v4.5h-4.5zM9 9h4.5v4.5H9z',
};

export const KindIcon = ({ kind }: { kind: keyof typeof shapes }) => <svg class="icon" viewBox="0 0 16 16" aria-hidden="true"><path d={shapes[kind]} /></svg>;

/** Shows a service with its colour, or any other node with the icon of its kind. */
export function NodeName({ node }: { node: GraphNode }) {
  return (
    <span class="map-name">
      {node.kind === 'service' ? <span class="swatch" style={{ background: serviceColor(node.peer ?? node.name) }} /> : <KindIcon kind={node.kind} />}
      <bdi class={/^[\w.-]{0,12}$/.test(node.name) ? 'short' : undefined}>{node.name}</bdi>
      {node.kind !== 'service' && <span class="sr-only">, {kindWords[node.kind]}</span>}
    </span>
  );
}

/** Shows rate, errors and p95 for sighted users, and highlights unhealthy values. brief omits the rate, and narrow
 * rounds a count to thousands. */
export function MainFigures({ of, brief, narrow, busiest = of.now.rate }: { of: Health; brief?: boolean; narrow?: boolean; busiest?: number }) {
  if (of.failedStage && of.trouble?.includes('failing') && failsInStages(of)) {
    return <span class="map-figures" aria-hidden="true"><span class="failing">{groupDigits(of.failedStage.errors)}</span><span class="failing">failed</span></span>;
  }
  const isLong = narrow && busiest < 1 && of.now.calls >= 1000;
  const text = (f: (typeof mainFigures)[number]): string => (isLong && f.name === 'Calls' ? `${Math.round(of.now.calls / 1000)}k calls` : f.of(of.now, busiest));
  return (
    <span class="map-figures" aria-hidden="true">
      {of.now.calls === 0 ? <span class={toneOf(of)}>no calls</span>
        : mainFigures.slice(brief ? 1 : 0).filter((f) => f.of(of.now) !== '–').map((f) => <span key={f.name} class={toneOfFigure(of, f)}>{text(f)}</span>)}
    </span>
  );
}

/** One figure of a node or an edge. The rate and the errors link to their spans. */
export function Figure({ figure, of: { now }, spans, busiest }: { figure: (typeof figures)[number]; of: Health; spans?: CountedSpans; busiest?: number }) {
  const failed = figure.name === 'Errors';
  if (!spans || !(failed || figure.name === 'Calls')) return <>{figure.of(now, busiest)}</>;
  return (
    <>
      <Count n={failed ? now.errors : now.calls} of={{ ...spans, failed }}>{figure.of(now, busiest)}</Count>
      {failed && <OtherOutcomes of={now} spans={spans} />}
    </>
  );
}

/** Shows the failures that the figures of calls leave out. */
export function FailedStage({ of }: { of: Health }) {
  return of.failedStage ? <span class={`kind ${of.trouble?.includes('failing') ? 'bad' : 'quiet'}`}>{failedStageText(of)}</span> : null;
}
