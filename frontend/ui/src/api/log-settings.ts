import { getJSON, type Answer } from './http';

/** Which new log records the tenant keeps. */
export interface LogSettings {
  kept: boolean;
  minSeverity: 'all' | 'debug' | 'info' | 'warn' | 'error';
}

export const getLogSettings = (signal: AbortSignal): Promise<Answer<LogSettings>> => getJSON('api/clew/log-settings', {}, signal);
