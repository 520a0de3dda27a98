import { getJSON, sendJSON, type Answer } from './http';
import type * as api from './schema';

export type Receiver = api.NotifyReceiver;
export type Conditions = Omit<NewMute, 'for' | 'comment'>;
export type Mute = api.NotifyMute;
export type NewMute = api.NotifyMuteRequest;
export type Notifications = api.NotifyStatus;

const route = 'api/clew/notifications';

export const getNotifications = (signal: AbortSignal): Promise<Answer<Notifications>> => getJSON(route, {}, signal);

export const testReceiver = (receiver: string): Promise<unknown> => sendJSON('POST', `${route}/test`, { receiver });

export const addMute = (mute: NewMute): Promise<Mute> => sendJSON('POST', `${route}/mutes`, mute);

export const endMute = (id: string): Promise<unknown> => sendJSON('DELETE', `${route}/mutes/${encodeURIComponent(id)}`);
