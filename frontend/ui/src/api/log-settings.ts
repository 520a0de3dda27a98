import type * as api from '../model/schema';
import { getJSON, type Answer } from './http';

export type LogSettings = api.LogSettingsResponse;

export const getLogSettings = (signal: AbortSignal): Promise<Answer<LogSettings>> => getJSON('api/clew/log-settings', {}, signal);
