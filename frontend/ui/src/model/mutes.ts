// Tells which mutes select an alert, as the package notify does.
import type { Episode, Rule } from '../api/alerts';
import type { Finding } from '../api/findings';
import type { Conditions } from '../api/notifications';
import { noEnvironment } from './environments';

/** The name of the alerts of incidents. */
export const incidentAlert = 'ClewFinding';

export const conditionNames = ['name', 'service', 'environment', 'severity'] as const;

/** The values that an alert has for each condition. One of them must meet it, or all in one list. */
export type Target = Record<keyof Conditions, (string | string[] | undefined)[]>;

/** Ignores case, and lets a * stand for any text. A regular expression with many of them could take minutes. */
export function meets(value: string | undefined, condition: string): boolean {
  const text = value?.toLowerCase() ?? '';
  const [first, ...parts] = condition.toLowerCase().split('*');
  const last = parts.pop();
  if (!text || last === undefined) return text === condition.toLowerCase();
  let at = first.length;
  for (const part of parts) {
    at = text.indexOf(part, at);
    if (at < 0) return false;
    at += part.length;
  }
  return text.startsWith(first) && text.slice(at).endsWith(last);
}

export const selects = (mute: Conditions, target: Target): boolean =>
  conditionNames.every((key) => !mute[key] || target[key].some((value) => value?.length && [value].flat().every((one) => meets(one, mute[key] ?? ''))));

/** Reports whether a mute has the conditions of a rule or an incident, and any others select all its targets. Ending it
 * then unmutes nothing else. */
export function isOwnMute(mute: Conditions, of: Conditions, targets: Target[]): boolean {
  const differing = conditionNames.filter((key) => (mute[key] ?? '') !== (of[key] ?? ''));
  return Boolean(of.name) && differing.every((key) => !of[key] && targets.every((target) => selects(mute, target)));
}

export const alertTarget = ({ labels: l, services = [], environment }: Episode): Target =>
  ({ name: [l.alertname, l.objective], service: [...services, l.service, l.dependency], environment: [l.environment ?? environment], severity: [l.severity] });

/** Returns the active alerts of a rule, or else what is known of its next one. */
export function ruleTargets({ alerts, name, objective, environment, stored }: Rule): Target[] {
  if (alerts.length > 0) return alerts.map(alertTarget);
  return [{ name: [name], service: [objective?.service, stored?.labels?.service], environment: [environment], severity: [stored?.labels?.severity] }];
}

/** The alert of an incident in several environments may have any of them. */
const onlyEnvironment = (f: Finding): string | undefined => (f.otherEnvironments?.length ? undefined : f.environment);

/** sidecars has the service of each sidecar. A mute of all sidecars of a service is one of that service. */
export function incidentTarget(f: Finding, sidecars: Record<string, string> = {}): Target {
  const service = [f.service, f.dependency].flatMap((name) => [name, Object.keys(sidecars).filter((sidecar) => sidecars[sidecar] === name)]);
  return { name: [incidentAlert], service, environment: [onlyEnvironment(f)], severity: [f.severity] };
}

/** The narrowest conditions that select an incident, also if its severity changes. */
export const incidentConditions = (f: Finding): Conditions =>
  ({ name: incidentAlert, service: f.dependency || f.service, environment: f.environment === noEnvironment ? undefined : onlyEnvironment(f) });

/** Says which alerts a mute selects. */
export function scopeWords({ name, service, environment, severity }: Conditions): string {
  const what = name === incidentAlert ? 'incidents' : name ? `alerts named “${name}”` : 'alerts';
  return ['All', severity, what, service && `of ${service}`, environment && `in ${environment}`].filter(Boolean).join(' ');
}
