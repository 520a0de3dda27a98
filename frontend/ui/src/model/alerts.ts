// Describes alerts in words.
import type { Episode, Rule, Unit } from './answers';
import { noEnvironment } from './environments';
import { clockTime, formatNumber, formatPercent, formatSeconds } from './figures';
import { isSameService } from './findings';
import type { ServiceID } from './services';
import type { Subject } from './subject';
import { quote } from './traceql';

/** Formats a measured value. */
export function formatValue(unit: Unit | undefined, v: number, isEstimate = false): string {
  const size = Math.abs(v);
  const text = unit === 'ratio' ? formatPercent(size) : unit === 'seconds' ? formatSeconds(size) : formatNumber(size) + (unit === 'rate' ? '/s' : '');
  return `${isEstimate ? '≈' : ''}${v < 0 ? '−' : ''}${text}`;
}

/** The unit in which people enter a threshold, and how many of those make one of the query's unit. */
export const inputUnits: Record<Unit, { name: string; factor: number }> = {
  '': { name: '', factor: 1 }, ratio: { name: '%', factor: 100 }, seconds: { name: 'ms', factor: 1000 }, rate: { name: 'per second', factor: 1 },
};

/** Removes the rounding errors of a change of unit. */
export const exact = (v: number): number => Number(v.toPrecision(15));

/** Formats a threshold without rounding it: "2.55 %". */
export const thresholdText = (unit: Unit = '', v: number): string => `${exact(v * inputUnits[unit].factor)} ${inputUnits[unit].name}`.trim();

/** "4 min", "2 h 10 min", "3 d 4 h". */
export function lengthWords(ms: number): string {
  const minutes = Math.max(1, Math.round(ms / 60e3));
  const [d, h, m] = [Math.floor(minutes / 1440), Math.floor(minutes / 60) % 24, minutes % 60];
  return [d && `${d} d`, h && `${h} h`, !d && m && `${m} min`].filter(Boolean).join(' ');
}

/** "since 14:02", or "14:02 for 12 min". */
export const timeWords = (from: number, to?: number): string => (to ? `${clockTime(from)} for ${lengthWords(to - from)}` : `since ${clockTime(from)}`);

/** " in staging", or nothing for all environments. */
export const inEnvironment = (name?: string): string => (!name ? '' : name === noEnvironment ? ' without an environment' : ` in ${name}`);

/** Names the label that TraceQL gives a quantile: "p95". It is empty for another label. */
const quantileWords = (name: string, value = ''): string => (name === 'p' && /^0\.\d+$/.test(value) ? `p${exact(Number(value) * 100)}` : '');

/** "p95 ≈850 ms > 100 ms", if the value of an alert is known. */
export const measuredWords = ({ measured: m, labels }: Episode): string | undefined =>
  m && `${quantileWords('p', labels.p)} ${formatValue(m.unit, m.value, m.estimate)} ${m.op} ${thresholdText(m.unit, m.threshold)}`.trim();

/** The labels that tell the alerts of one rule apart, as "name=value". */
export const labelWords = (labels: Record<string, string>): string[] =>
  Object.entries(labels).filter(([name]) => !['alertname', 'severity', 'objective'].includes(name)).map(([name, value]) => quantileWords(name, value) || `${name}=${value}`);

const kinds: Record<string, string> = {
  ErrorBudgetBurningFast: 'error budget is burning fast', ErrorBudgetBurningSlowly: 'error budget is burning slowly', ClewRuleNotEvaluated: 'cannot be evaluated',
};

/** Describes one of the alerts that Clew names itself. It is empty for other alerts. */
export const kindWords = (labels: Record<string, string>): string => (Object.hasOwn(kinds, labels.alertname) ? kinds[labels.alertname] : '');

/** Leaves out "burning slowly" where it ended, or still holds, while the same objective was burning fast. Both
 * conditions are met then, and the slow one adds nothing. startOf returns when an alert fired. */
export function withoutSlower<T extends Pick<Episode, 'labels' | 'resolvedAt'>>(list: T[], startOf: (alert: T) => number): T[] {
  const fast = list.filter((e) => e.labels.alertname === 'ErrorBudgetBurningFast');
  const covers = (f: T, e: T): boolean => f.labels.objective === e.labels.objective && startOf(f) <= (e.resolvedAt ?? Infinity) && (f.resolvedAt ?? Infinity) >= (e.resolvedAt ?? Infinity);
  return list.filter((e) => e.labels.alertname !== 'ErrorBudgetBurningSlowly' || !fast.some((f) => covers(f, e)));
}

/** Returns the alerts of a rule that are shown: the active ones, and then the resolved ones. */
export const episodesOf = (rule: Rule): Episode[] => withoutSlower([...rule.alerts, ...rule.history], (e) => e.since);

/** Formats the share of good calls. It rounds down, so that a missed target never looks met. */
export const goodPercent = (calls: number, bad: number): string => `${Math.floor(exact((1 - bad / calls) * 1e5)) / 1e3} %`;

export const titleOf = (e: Episode): string => [e.rule, kindWords(e.labels)].filter(Boolean).join(': ');

/** Reports whether an alert is about a service or a dependency, and not about a namesake. Only its first one has a namespace. */
export const isAbout = (a: Episode, s: ServiceID): boolean =>
  (a.services ?? []).some((name, i) => isSameService({ name, serviceNamespace: i === 0 ? a.serviceNamespace ?? a.labels.service_namespace : undefined }, s));

/** Reports whether a query names service namespaces, and none is that of a service. */
function selectsNamesake(query: string, { serviceNamespace }: ServiceID): boolean {
  const named = [...query.matchAll(/service[._]namespace\s*=\s*"([^"]*)"/g)].map((found) => found[1]);
  return serviceNamespace !== undefined && named.length > 0 && !named.includes(serviceNamespace);
}

/** Reports whether a rule is about a subject: its query or objective names it, or one of its alerts does. A rule of
 * another environment than the selected one is not. */
export function watches(rule: Rule, s: Subject, environment: string): boolean {
  if (environment && rule.environment && rule.environment !== environment) return false;
  const [name, operation] = s.of === 'service' ? [s.service.name, s.operation] : [s.name];
  const o = rule.objective;
  if (o) return s.of === 'service' && o.service === name && (operation === undefined || [o.operation, o.normalizedOperation].includes(operation));
  const query = rule.query ?? rule.stored?.alert?.query ?? '';
  if (s.of === 'service' && selectsNamesake(query, s.service)) return false;
  const isNamed = (text: string): boolean => query.includes(quote(text)) || query.includes(`'${text}'`);
  if (isNamed(name) && (operation === undefined || isNamed(operation))) return true;
  return rule.alerts.some((a) => a.services?.includes(name) && (operation === undefined || a.operation === operation));
}
