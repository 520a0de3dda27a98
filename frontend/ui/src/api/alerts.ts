import type { Routing } from '../model/answers';
import type * as api from '../model/schema';
import { getJSON, sendJSON, type Answer } from './http';

export type StoredAlert = api.StoredAlert;
export type StoredObjective = api.StoredObjective;
export type StoredRule = api.StoredRule;
export type RuleState = api.RulerEntry['state'];
export type Rules = api.RulerOverview;
export type Preview = api.RulerPreview;
export type Chart = api.RulerChart;
export type RuleFile = api.RulerFile;
export type Proposal = api.RulerProposal;
export type Period = api.ProposePeriod;

const route = 'api/clew/rules';

/** Leaves out the alerts of other environments, unless environment is empty. */
export const getFiring = (service: string | undefined, environment: string, signal: AbortSignal): Promise<Answer<api.RulerFiringAlerts>> =>
  getJSON('api/clew/alerts', { ...(service !== undefined && { service }), ...(environment && { environment }) }, signal);

export const getRules = (signal: AbortSignal): Promise<Answer<Rules>> => getJSON(route, {}, signal);

/** query tells the rules of one name apart. start is in milliseconds. */
export const getChart = (name: string, query: string | undefined, start: number | undefined, signal: AbortSignal): Promise<Answer<Chart>> =>
  getJSON(`${route}/chart`, { name, ...(query && { query }), ...(start && { start: new Date(start).toISOString() }) }, signal);

export const getRuleFiles = (signal: AbortSignal): Promise<Answer<api.RulerExport>> => getJSON(`${route}/export`, {}, signal);

export const getPreview = async (rule: StoredRule, signal: AbortSignal): Promise<Answer<Preview>> =>
  ({ value: await sendJSON('POST', `${route}/preview`, rule, signal), incomplete: null });

export const getProposal = (of: api.RulerProposalRequest, signal: AbortSignal): Promise<Proposal> => sendJSON('POST', `${route}/proposal`, of, signal);

export const getRouting = async (rule: StoredRule, signal: AbortSignal): Promise<Answer<Routing>> =>
  ({ value: await sendJSON('POST', `${route}/routing`, rule, signal), incomplete: null });

/** Adds a rule, or replaces it if it has an ID. */
export const saveRule = (rule: StoredRule): Promise<StoredRule> =>
  (rule.id ? sendJSON('PUT', `${route}/${encodeURIComponent(rule.id)}`, rule) : sendJSON('POST', route, rule));

export const deleteRule = (id: string): Promise<unknown> => sendJSON('DELETE', `${route}/${encodeURIComponent(id)}`);
