import type * as api from '../model/schema';
import { rangeParams, type TimeRange } from '../model/time-range';
import { getJSON, type Answer } from './http';

export type Totals = Pick<api.LlmTranscriptResponse, 'total' | 'currency' | 'unknownAttributes'>;
export type UsageRow = api.LlmRow;
export type Dimension = 'model' | 'service' | 'user' | 'conversation';
export type Overview = api.LlmOverviewResponse;
export type Part = api.LlmPart;
export type ChatMessage = api.LlmMessage;
export type Step = api.LlmStep;
export type Transcript = api.LlmTranscriptResponse;

const route = 'api/clew/llm';

export const getOverview = (range: TimeRange, only: Record<string, string>, signal: AbortSignal): Promise<Answer<Overview>> =>
  getJSON(route, { ...rangeParams(range), ...only }, signal);

export const getTraceTranscript = (trace: string, signal: AbortSignal): Promise<Answer<Transcript>> => getJSON(route, { trace }, signal);

export const getConversation = (range: TimeRange, conversation: string, signal: AbortSignal): Promise<Answer<Transcript>> =>
  getJSON(route, { ...rangeParams(range), conversation }, signal);

export const modelsExist = async (range: { from: number; to: number }): Promise<boolean> =>
  (await getJSON<api.LlmExistsResponse>(route, { ...rangeParams(range), exists: 'true' })).value.exists;
