import { getJSON, sendJSON, type Answer } from './http';

/** A destination from the operator's file. Times are Unix milliseconds. */
export interface Receiver {
  name: string;
  type: 'slack' | 'pagerduty' | 'webhook';
  /** The alerts with a message that is due. */
  pending: number;
  /** The alerts whose opening a mute holds back. */
  muted: number;
  lastAttempt?: { at: number; error?: string };
}

/** What a mute selects. An absent or empty condition selects every alert. */
export interface Conditions {
  name?: string;
  service?: string;
  environment?: string;
  severity?: string;
}

export interface Mute extends Conditions {
  id: string;
  comment?: string;
  by?: string;
  at: number;
  until: number;
}

export interface NewMute extends Conditions {
  /** A duration, such as 2h. */
  for: string;
  comment?: string;
}

export interface Notifications {
  receivers: Receiver[];
  mutes: Mute[];
  mayEdit: boolean;
  reason?: string;
}

const route = 'api/clew/notifications';

export const getNotifications = (signal: AbortSignal): Promise<Answer<Notifications>> => getJSON(route, {}, signal);

export const testReceiver = (receiver: string): Promise<unknown> => sendJSON('POST', `${route}/test`, { receiver });

export const addMute = (mute: NewMute): Promise<Mute> => sendJSON('POST', `${route}/mutes`, mute);

export const endMute = (id: string): Promise<unknown> => sendJSON('DELETE', `${route}/mutes/${encodeURIComponent(id)}`);
