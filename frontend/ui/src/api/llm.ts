import { rangeParams, type TimeRange } from '../model/time-range';
import { getJSON, type Answer } from './http';

// These types mirror packages analysis/llm and analysis/genai. Times are Unix milliseconds, and durations are seconds.

/** input includes cacheRead and cacheWrite, and output includes reasoning. */
export interface Tokens {
  input: number;
  output: number;
  cacheRead?: number;
  cacheWrite?: number;
  reasoning?: number;
}

export interface Usage {
  calls: number;
  errors: number;
  tokens: Tokens;
  /** It is a lower bound if one of the following is set. */
  cost: number;
  unpricedTokens?: number;
  unexplainedTokens?: number;
  callsWithoutUsage?: number;
  callsWithZeroTokens?: number;
  callsWithUnknownUsage?: number;
}

/** What an overview and a transcript have in common. */
export interface Totals {
  total: Usage;
  currency: string;
  /** The number of calls for each attribute about usage that Clew does not know. */
  unknownAttributes?: Record<string, number>;
}

export interface UsageRow extends Usage {
  name: string;
  p50: number;
  p95: number;
  last?: number;
  trace?: string;
}

export type Dimension = 'model' | 'service' | 'user' | 'conversation';

export interface Overview extends Totals {
  total: UsageRow;
  by: Record<Dimension, { rows: UsageRow[]; count: number }>;
  start: number;
  step: number;
  points: Record<'calls' | 'errors' | 'input' | 'output' | 'cost', number[]>;
  estimatedFrom?: number;
  cut?: string[];
}

export interface Part {
  type: 'text' | 'reasoning' | 'tool_call' | 'tool_result' | 'media' | 'other';
  text?: string;
  name?: string;
  arguments?: string;
  result?: string;
  /** The span that ran the tool. */
  trace?: string;
  span?: string;
  /** The number of bytes that were cut from the texts. */
  omitted?: number;
}

export interface ChatMessage {
  n: number;
  role: string;
  parts: Part[];
}

export interface Step {
  trace: string;
  span: string;
  kind: 'chat' | 'embedding' | 'tool' | 'retrieval' | 'agent' | 'other';
  name: string;
  service: string;
  model?: string;
  responseModel?: string;
  start: number;
  duration: number;
  error?: string;
  usage?: Usage;
  repeats?: boolean;
  /** The numbers of earlier messages that were sent again. */
  history?: number[];
  input?: ChatMessage[];
  output?: ChatMessage[];
  /** The number of the message that shows this tool's call. */
  requestedIn?: number;
  tool?: Part;
}

export interface Transcript extends Totals {
  conversations?: string[];
  users?: string[];
  steps: Step[];
  cut?: string[];
}

const route = 'api/clew/llm';

export const getOverview = (range: TimeRange, only: Record<string, string>, signal: AbortSignal): Promise<Answer<Overview>> =>
  getJSON(route, { ...rangeParams(range), ...only }, signal);

export const getTraceTranscript = (trace: string, signal: AbortSignal): Promise<Answer<Transcript>> => getJSON(route, { trace }, signal);

export const getConversation = (range: TimeRange, conversation: string, signal: AbortSignal): Promise<Answer<Transcript>> =>
  getJSON(route, { ...rangeParams(range), conversation }, signal);

export const modelsExist = async (range: { from: number; to: number }): Promise<boolean> =>
  (await getJSON<{ exists: boolean }>(route, { ...rangeParams(range), exists: 'true' })).value.exists;
