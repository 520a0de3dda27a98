// Says where alerts go.
import type { Delivery, Routing } from './answers';

export const noRoute = 'No route matches';

const withAlertmanager = (names: string[] = [], alertmanager?: boolean): string[] => (alertmanager ? [...names, 'Alertmanager'] : names);

/** Joins the parts that have names. */
const sentence = (parts: Record<string, string[] | undefined>): string =>
  Object.entries(parts).flatMap(([verb, names]) => (names?.length ? `${verb}: ${names.join(', ')}` : [])).join(' · ') || noRoute;

export function routingWords(r: Routing): string {
  if (r.repeatsIncidents) return 'Not sent: incidents have alerts of their own';
  return sentence({ 'Goes to': withAlertmanager(r.to, r.alertmanager), 'Depending on its labels, goes to': r.maybe });
}

/** Clew does not track what an Alertmanager has accepted. */
export const deliveryWords = (d: Delivery): string =>
  sentence({ 'Sent to': d.sent, 'Not yet delivered to': d.waiting, 'Muted for': d.muted, 'Goes to': withAlertmanager([], d.alertmanager) });
