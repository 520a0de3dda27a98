import type * as api from '../model/schema';
import { getJSON, type Answer } from './http';

export type Size = api.UsageSize;
export type Points = api.UsagePoints;
export type SizeRow = api.UsageRow;
export type UsageDimension = 'service' | 'namespace' | 'operation' | 'attribute';
export type Saving = api.UsageSaving;
export type RetentionRow = api.UsageRetention;
export type OpenDeletion = api.UsageDeletion;
export type UsageReport = api.UsageResponse;

export const getUsage = (params: Record<string, string>, signal: AbortSignal): Promise<Answer<UsageReport>> => getJSON('api/clew/usage', params, signal);
