import { getJSON, sendJSON, type Answer } from './http';
import type { Objective } from './objectives';

/** How the values of a query are displayed. */
export type Unit = '' | 'ratio' | 'seconds' | 'rate';

export interface StoredAlert {
  query: string;
  op: '>' | '<';
  threshold: number;
  unit?: Unit;
  /** Only for TraceQL. */
  window?: string;
  for?: string;
}

export interface StoredObjective {
  service: string;
  spanName?: string;
  normalizedOperation?: string;
  kinds?: string[];
  target: number;
  fasterThan?: string;
  ignoreErrors?: boolean;
  window?: string;
  minCalls?: number;
}

/** An alert or objective that was created in the web app. It has either alert or objective. */
export interface StoredRule {
  id?: string;
  revision?: number;
  by?: string;
  at?: number;
  name: string;
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  /** The only environment whose spans count. */
  environment?: string;
  alert?: StoredAlert;
  objective?: StoredObjective;
}

/** An alert that is pending, firing or resolved. Times are Unix milliseconds. */
export interface Episode {
  rule: string;
  state: 'pending' | 'firing' | 'resolved';
  labels: Record<string, string>;
  services?: string[];
  operation?: string;
  environment?: string;
  summary?: string;
  description?: string;
  since: number;
  resolvedAt?: number;
  /** The parameters of the search for its traces. */
  search?: string;
  /** True if a deletion has removed its labels. */
  erased?: boolean;
}

export type RuleState = 'firing' | 'pending' | 'failing' | 'ok' | 'new' | 'unused';

/** An alerting rule or an objective. */
export interface Rule {
  name: string;
  environment?: string;
  file?: string;
  stored?: StoredRule;
  state: RuleState;
  error?: string;
  warnings?: string[];
  query?: string;
  for?: string;
  objective?: Objective;
  alerts: Episode[];
  omittedAlerts?: number;
  history: Episode[];
}

export interface Rules {
  rules: Rule[];
  /** The history of rules that no longer exist. */
  removed: Episode[];
  mayEdit: boolean;
  reason?: string;
  /** False if the tenant has neither an Alertmanager nor a receiver. */
  notifies: boolean;
  restricted?: boolean;
  warnings?: string[];
}

export interface Preview {
  start: number;
  end: number;
  count: number;
  firings: { labels: Record<string, string>; firedAt: number; resolvedAt?: number }[];
  firingSeconds: number;
  step: number;
  values: (number | null)[];
  firing: boolean[];
  calls?: number;
  badCalls?: number;
  warnings?: string[];
}

/** The values of an alerting rule, or an objective's share of good calls, over time. */
export interface Chart {
  start: number;
  step: number;
  series: { labels: Record<string, string>; values: (number | null)[] }[];
  omittedSeries?: number;
  threshold?: number;
  budgetLeft?: number[];
  warnings?: string[];
}

export interface RuleFile {
  name: string;
  text: string;
}

const route = 'api/clew/rules';

/** Leaves out the alerts of other environments, unless environment is empty. */
export const getFiring = (service: string | undefined, environment: string, signal: AbortSignal): Promise<Answer<{ alerts: Episode[]; omitted?: number }>> =>
  getJSON('api/clew/alerts', { ...(service !== undefined && { service }), ...(environment && { environment }) }, signal);

export const getRules = (signal: AbortSignal): Promise<Answer<Rules>> => getJSON(route, {}, signal);

/** query tells the rules of one name apart. start is in milliseconds. */
export const getChart = (name: string, query: string | undefined, start: number | undefined, signal: AbortSignal): Promise<Answer<Chart>> =>
  getJSON(`${route}/chart`, { name, ...(query && { query }), ...(start && { start: new Date(start).toISOString() }) }, signal);

export const getRuleFiles = (signal: AbortSignal): Promise<Answer<{ files: RuleFile[] }>> => getJSON(`${route}/export`, {}, signal);

export const getPreview = async (rule: StoredRule, signal: AbortSignal): Promise<Answer<Preview>> =>
  ({ value: await sendJSON('POST', `${route}/preview`, rule, signal), incomplete: null });

/** Adds a rule, or replaces it if it has an ID. */
export const saveRule = (rule: StoredRule): Promise<StoredRule> =>
  (rule.id ? sendJSON('PUT', `${route}/${encodeURIComponent(rule.id)}`, rule) : sendJSON('POST', route, rule));

export const deleteRule = (id: string): Promise<unknown> => sendJSON('DELETE', `${route}/${encodeURIComponent(id)}`);
