import type { Figures, NodeKind } from '../../api/graph';
import { formatCallsBefore, formatCallsIn, formatPercent, formatPercentile, formatSeconds } from '../../model/figures';
import { plural } from '../../model/format';
import { byProblem, incidentFigure } from '../../model/health';
import { failedWaitsText } from '../../model/row-order';
import type { Health } from '../../model/service-map';
import { endedBriefly, endedWords, marksFigure } from '../../model/trouble';

export const kindWords: Record<NodeKind, string> = {
  service: 'service', database: 'database', cache: 'cache', queue: 'queue', external: 'external service', user: 'external callers',
};

/** The call metrics, each with its name and the unhealthy state that it indicates. In a column, the calls take the
 * highest rate of its rows. */
export const figures = [
  { name: 'Calls', trouble: 'gone', of: (f: Figures, busiest = f.rate) => formatCallsIn(f, busiest) },
  { name: 'Errors', trouble: 'failing', of: (f: Figures) => (f.calls ? formatPercent(f.errors / f.calls) : '–') },
  { name: 'p50', trouble: null, of: (f: Figures) => (f.p50 ? formatPercentile(f.p50) : '–') },
  { name: 'p95', trouble: 'slower', of: (f: Figures) => (f.p95 ? formatPercentile(f.p95) : '–') },
] as const;

const [rate, errors, , p95] = figures;

/** The metrics that fit in the drawing. */
export const mainFigures = [rate, errors, p95];

/** One figure of the previous period. */
export function beforeText(f: (typeof figures)[number], { now, before }: Health, busiest?: number): string {
  if (!before) return '–';
  return f === rate ? formatCallsBefore(before, now, busiest) : f.of(before);
}

/** The class that colours something by its health. An incident has the colour of its card, whatever its kind. */
export function toneOf(h: Health): 'failing' | 'slower' | 'gone' | 'minor' | 'minor gone' | 'idle' | 'healthy' {
  if (h.problem) return h.problem.minor ? (h.trouble?.[0] === 'gone' ? 'minor gone' : 'minor') : 'failing';
  return h.trouble?.[0] ?? (h.now.calls === 0 && h.before ? 'idle' : 'healthy');
}

export const toneOfTrouble = (h: Health, trouble?: string): string | undefined => (trouble && h.problem ? toneOf(h) : trouble);

/** The class of one figure. The error ratio is that of calls, so the failures of stages do not colour it. */
export const toneOfFigure = (h: Health, f: (typeof figures)[number]): string | undefined =>
  (f.trouble && marksFigure(h, f.trouble) && !(f === errors && failsInStages(h)) ? toneOfTrouble(h, f.trouble) : undefined);

/** "30 failed connections"; empty if the calls show all failures. */
export const failedStageText = ({ failedStage: f }: Health): string =>
  (f ? plural(f.errors, f.stage === 'part' ? 'failed call part' : 'failed connection') : '');

/** Reports whether most failures are those of stages. */
export const failsInStages = (h: Health): boolean => (h.failedStage?.errors ?? 0) > h.now.errors;

/** "errors 0.2 % → 6.1 %, p95 84 ms → 347 ms"; empty for the healthy, and beside an incident, which has its own figure. */
export function troubleText(h: Health): string {
  if (h.problem?.incidents.length) return '';
  const { trouble = [], now, before } = h;
  const change = (name: string, of: (f: Figures) => string): string => `${name} ${before ? of(before) + ' → ' : ''}${of(now)}`;
  return trouble.map((t) => {
    if (t === 'gone') return 'no calls any more';
    if (t === 'failing') return failsInStages(h) ? failedStageText(h) : failedWaitsText(h) || change('errors', errors.of);
    // A few very slow calls raise the mean alone.
    return before && now.p95 < 1.2 * before.p95 ? change('mean', (f) => formatSeconds(f.mean)) : change('p95', p95.of);
  }).join(', ');
}

/** Says what is wrong with a node where its errors and p95 would not, such as those of a consumer before it fell
 * silent. It is empty if those figures are to be shown. */
export function stateOfNode(h: Health): string {
  if (h.problem?.isCause) return incidentFigure(h.problem, true);
  if (h.problem?.silent) return h.problem.text;
  if ([errors, p95].some((f) => toneOfFigure(h, f)) || (marksFigure(h, 'failing') && failsInStages(h))) return '';
  return h.problem?.text ?? (h.trouble ? troubleText(h) : endedBriefly(h));
}

/** "incident since 12:31, errors 0 % → 30 %", or else what the time range shows. */
export const healthText = (h: Health): string => [troubleText(h), h.problem?.text, incidentFigure(h.problem)].filter(Boolean).join(', ');

/** For tips and screen readers: "in the time range: Calls 12/s, Errors 0.2 %, p95 84 ms; before: …". */
export function healthWords(h: Health): string {
  const all = (text: (f: (typeof mainFigures)[number]) => string): string => mainFigures.map((f) => `${f.name} ${text(f)}`).join(', ');
  const problem = [h.problem?.text, incidentFigure(h.problem)].filter(Boolean).join(', ');
  const states = [h.trouble?.join(' and '), problem, ...endedWords(h), h.new && 'new', failedStageText(h)];
  return [...states, `in the time range: ${all((f) => f.of(h.now))}`, h.before && `before: ${all((f) => beforeText(f, h))}`].filter(Boolean).join('; ');
}

const weights = { failing: 4, slower: 2, gone: 1, ended: 0.5 };
const weight = (h: Health): number => h.trouble?.reduce((sum, t) => sum + weights[t], 0) ?? (h.ended ? weights.ended : 0);

/** Returns the magnitude of the worst problem, for ranking problems of the same kind. */
function extent({ trouble, now, before, failedStage }: Health): number {
  const unsent = failedStage?.errors ?? 0;
  if (trouble?.[0] === 'failing') return (now.errors + unsent) / (now.calls + unsent) - (before ? before.errors / before.calls : 0);
  return trouble?.[0] === 'slower' ? now.mean / (before?.mean || now.mean) : 0;
}

/** Sorts the most unhealthy first, then the busiest. */
export const byUrgency = (a: Health, b: Health): number => byProblem(a, b) || weight(b) - weight(a) || extent(b) - extent(a) || b.now.calls - a.now.calls;
