import type { Mute, NewMute } from '../model/answers';
import type * as api from '../model/schema';
import { useRange } from '../state/range';
import { getJSON, sendJSON, type Answer } from './http';
import { useCached } from './use-cached';

export type Receiver = api.NotifyReceiver;
export type Notifications = api.NotifyStatus;

const route = 'api/clew/notifications';

let loading: { version: string; answer: Promise<Answer<Notifications>> } | undefined;

/** Loads the receivers and mutes. Every alert on a page asks, so they share one request, which none can cancel. */
export function useNotifications() {
  const { version } = useRange();
  return useCached('notifications', version, () => {
    if (loading?.version !== version) loading = { version, answer: getJSON<Notifications>(route, {}).finally(() => { loading = undefined; }) };
    return loading.answer;
  });
}

export const testReceiver = (receiver: string): Promise<unknown> => sendJSON('POST', `${route}/test`, { receiver });

export const addMute = (mute: NewMute): Promise<Mute> => sendJSON('POST', `${route}/mutes`, mute);

export const endMute = (id: string): Promise<unknown> => sendJSON('DELETE', `${route}/mutes/${encodeURIComponent(id)}`);
