import { getJSON, type Answer } from './http';
import type * as api from './schema';

export type LogSettings = api.LogSettingsResponse;

export const getLogSettings = (signal: AbortSignal): Promise<Answer<LogSettings>> => getJSON('api/clew/log-settings', {}, signal);
