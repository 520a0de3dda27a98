// The editor's form. It holds unvalidated text, which ruleOf validates and converts.
import type { StoredObjective, StoredRule } from '../../api/alerts';
import { exact, inputUnits } from '../../model/alerts';
import type { Unit } from '../../model/answers';
import { apiDuration, parseDuration } from '../../model/durations';
import type { Measure } from './measures';

export interface Draft {
  /** The key of a measure, "query" for a query that the user writes, or "objective". */
  choice: string;
  /** Empty for all. */
  environment: string;
  query: string;
  unit: Unit;
  op: '>' | '<';
  threshold: string;
  window: string;
  wait: string;
  /** The fields of an objective. target is a percentage. */
  target: string;
  fasterThan: string;
  ignoreErrors: boolean;
  period: string;
  minCalls: string;
  /** Undefined until the user replaces the suggested name. */
  name?: string;
  severity: string;
  summary: string;
  /** One name=value on each line. */
  labels: string;
}

export const blank: Draft = {
  choice: 'errors', environment: '', query: '', unit: '', op: '>', threshold: '', window: '5m', wait: '5m',
  target: '', fasterThan: '', ignoreErrors: false, period: '30d', minCalls: '', severity: 'warning', summary: '', labels: '',
};

/** Reads the changed fields from their texts. It ignores values that no control offers. */
export function readEdits(textOf: (name: string) => string | null): Partial<Draft> {
  const texts = [...Object.keys(blank), 'name'].map((name) => [name, textOf(name)]).filter(([, text]) => text !== null);
  const { unit, op, ignoreErrors, ...edits } = Object.fromEntries(texts);
  if (Object.hasOwn(inputUnits, unit)) edits.unit = unit;
  if (op === '>' || op === '<') edits.op = op;
  if (ignoreErrors) edits.ignoreErrors = ignoreErrors === 'true';
  return edits;
}

export const inputText = (unit: Unit, v: number): string => String(exact(v * inputUnits[unit].factor));

/** Returns the fields that choosing a measure sets. */
export const chosen = (m: Measure): Partial<Draft> => ({ choice: m.key, unit: m.unit, op: m.op, threshold: inputText(m.unit, m.threshold) });

const labelLines = ({ severity: _, ...labels }: Record<string, string> = {}): string => Object.entries(labels).map(([name, value]) => `${name}=${value}`).join('\n');

export function draftOf({ name, environment = '', labels, annotations, alert: a, objective: o }: StoredRule): Draft {
  return {
    ...blank, name, environment, severity: labels?.severity ?? '', summary: annotations?.summary ?? '', labels: labelLines(labels),
    ...(a && { choice: 'query', query: a.query, unit: a.unit ?? '', op: a.op, threshold: inputText(a.unit ?? '', a.threshold), window: a.window ?? '1m', wait: a.for ?? '' }),
    ...(o && { choice: 'objective', target: inputText('ratio', o.target), fasterThan: o.fasterThan ?? '', ignoreErrors: o.ignoreErrors ?? false, period: o.window ?? '30d', minCalls: String(o.minCalls ?? '') }),
  };
}

/** Every TraceQL metrics query has a | outside of strings and comments, and no PromQL query does. */
export const isTraceQL = (query: string): boolean => query.replace(/"(\\.|[^"\\])*"|'(\\.|[^'\\])*'|`[^`]*`|(#|\/\/).*/g, '').includes('|');

/** Parses a number, also with spaces or a decimal comma. "1,000" is ambiguous, and is not a number. */
export function parseNumber(text: string): number | null {
  const s = text.replace(/\s/g, '').replace('−', '-');
  if (/^-?[1-9]\d{0,2},\d{3}$/.test(s) || !/^[-+]?(\d+[.,]?\d*|[.,]\d+)(e[-+]?\d+)?$/i.test(s)) return null;
  const n = Number(s.replace(',', '.'));
  return Number.isFinite(n) ? n : null;
}

/** Parses a threshold into the query's unit. It may have a unit of its own, as in "5 %" or "1.5s". */
export function parseThreshold(unit: Unit, text: string): number | null {
  const n = parseNumber(unit === 'ratio' ? text.replace(/%\s*$/, '') : unit === 'rate' ? text.replace(/\/s\s*$/, '') : text);
  if (n !== null) return exact(n / inputUnits[unit].factor);
  const nanos = unit === 'seconds' && !/,\d{3}/.test(text) ? parseDuration(text.toLowerCase().replace(',', '.')) : null;
  return nanos === null ? null : exact(nanos / 1e9);
}

export type Mistakes = Partial<Record<keyof Draft, string>>;

/** Says what is wrong with a threshold, as parseThreshold has read it. */
export function thresholdMistake(unit: Unit, op: Draft['op'], threshold: number | null): string | undefined {
  if (threshold === null) return 'Enter a number such as 2.5 or 1000.';
  if (unit !== 'ratio') return undefined;
  if (op === '>') return threshold >= 0 && threshold < 1 ? undefined : 'Enter a percentage from 0 to below 100.';
  return threshold > 0 && threshold <= 1 ? undefined : 'Enter a percentage above 0, up to 100.';
}

/** Returns the labels, or what is wrong with them. severity is that of the field, and no line may contradict it. */
function parseLabels(text: string, severity: string): Record<string, string> | string {
  const labels = new Map<string, string>();
  for (const line of text.split('\n').filter((l) => l.trim())) {
    const [, name, value] = /^\s*([A-Za-z]\w*)\s*[=:]\s*(\S.*?)\s*$/.exec(line) ?? [];
    if (!name) return 'Write one label on each line, such as team=payments.';
    if ((labels.get(name) ?? value) !== value) return `The label ${name} has two values. Remove one line.`;
    if (name === 'severity' && severity && value !== severity) return `The severity is already ${severity}. Remove its line, or choose the severity “none”.`;
    labels.set(name, value);
  }
  return Object.fromEntries(labels);
}

/** The part of a rule that decides when it fires. */
export type Condition = Pick<StoredRule, 'environment' | 'requests' | 'alert' | 'objective'>;

/** Converts the fields of the first two steps. calls says which spans an objective counts. requests has the rule
 * count only requests, unless it is TraceQL, which says by itself what it counts. */
export function conditionOf(d: Draft, query: string, calls: Omit<StoredObjective, 'target'>, requests = false): { condition: Condition; mistakes: Mistakes } {
  const mistakes: Mistakes = {};
  const environment = d.environment || undefined;
  if (d.choice !== 'objective') {
    const threshold = parseThreshold(d.unit, d.threshold);
    const mistake = thresholdMistake(d.unit, d.op, threshold);
    if (mistake) mistakes.threshold = mistake;
    return { mistakes, condition: { environment, ...(requests && !isTraceQL(query) && { requests }), alert: { query, op: d.op, threshold: threshold ?? 0, unit: d.unit, window: isTraceQL(query) ? d.window : undefined, for: d.wait } } };
  }
  const target = parseThreshold('ratio', d.target.replace(',', '.')) ?? 0;
  if (target < 0.01 || target >= 1) mistakes.target = 'Enter a percentage from 1 to below 100, such as 99.9.';
  const seconds = d.fasterThan.trim() ? parseThreshold('seconds', d.fasterThan) ?? -1 : 0;
  if (seconds < 0) mistakes.fasterThan = 'Enter a duration such as 300ms or 2s, or leave it empty.';
  if (!/^\d{0,9}$/.test(d.minCalls.trim())) mistakes.minCalls = 'Enter a whole number, or leave it empty.';
  const fasterThan = seconds > 0 ? apiDuration(`${exact(seconds * 1000)}ms`) : undefined;
  return { mistakes, condition: { environment, ...(requests && { requests }), objective: { ...calls, target, fasterThan, ignoreErrors: d.ignoreErrors && seconds > 0, window: d.period, minCalls: Number(d.minCalls) || undefined } } };
}

/** Returns next with the stored value in each field that the user has not changed. The form rounds numbers, fills in
 * defaults and spells durations in its own way. */
export function keepUnchanged(next: Condition, old: StoredRule): Condition {
  const opened = draftOf(old);
  const { condition: unchanged } = conditionOf(opened, opened.query, old.objective ?? { service: '' });
  const merge = <T extends object>(now: T, before?: T, stored?: T): T => {
    const keys = Object.keys(now) as (keyof T)[];
    return before && stored ? (Object.fromEntries(keys.map((key) => [key, now[key] === before[key] ? stored[key] : now[key]])) as T) : now;
  };
  return {
    ...next,
    ...(next.alert && { alert: merge(next.alert, unchanged.alert, old.alert) }),
    ...(next.objective && { objective: merge(next.objective, unchanged.objective, old.objective) }),
  };
}

/** Converts the fields of the last step. old is the rule that is being edited. */
export function namingOf(d: Draft, name: string, old?: StoredRule): { naming: StoredRule; mistakes: Mistakes } {
  const mistakes: Mistakes = {};
  // The API allows values that the text field cannot express.
  const parsed = old && d.labels === labelLines(old.labels) ? { ...old.labels, severity: '' } : parseLabels(d.labels, d.choice === 'objective' ? '' : d.severity);
  if (typeof parsed === 'string') mistakes.labels = parsed;
  const labels = typeof parsed === 'string' ? {} : parsed;
  if (!name.trim()) mistakes.name = 'Enter a name.';
  const severity = d.choice === 'objective' ? old?.labels?.severity ?? '' : d.severity;
  const summary = d.summary === old?.annotations?.summary ? d.summary : d.summary.trim();
  return { mistakes, naming: { id: old?.id, revision: old?.revision, name, labels: { ...labels, severity: labels.severity || severity }, annotations: { ...old?.annotations, summary } } };
}
