// Describes mutes. The server says which of them select an alert.
import { inEnvironment } from './alerts';
import type { Conditions, Finding, Mute } from './answers';
import { noEnvironment } from './environments';

/** The name of the alerts of incidents. */
export const incidentAlert = 'ClewFinding';

export const conditionNames = ['name', 'service', 'serviceNamespace', 'environment', 'severity'] as const;

/** For the hints of the form. Ignores case, and lets a * stand for any text. A regular expression with many of them
 * could take minutes. */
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

/** Reports whether a mute has the conditions of a rule or an incident, and any others select it too. Ending it then unmutes
 * nothing else. selecting has the IDs of the mutes that select it. */
export function isOwnMute(mute: Mute, of: Conditions, selecting: string[] = []): boolean {
  const differing = conditionNames.filter((key) => mute[key] !== of[key]);
  return Boolean(of.name) && differing.every((key) => of[key] === undefined && selecting.includes(mute.id));
}

/** The narrowest conditions that select an incident, also if its severity changes. Its alert has one environment, however
 * many it touches. */
export function incidentConditions(f: Finding): Conditions {
  const namespace = f.dependency ? f.dependencyNamespace : f.serviceNamespace ?? f.ownNamespace;
  const environment = f.alertEnvironment || f.environment || noEnvironment;
  return { name: incidentAlert, service: f.dependency || f.service || undefined, serviceNamespace: namespace ?? '', environment };
}

/** Says which alerts a mute selects. */
export function scopeWords({ name, service, serviceNamespace, environment, severity }: Conditions): string {
  const what = name === incidentAlert ? 'incidents' : name ? `alerts named “${name}”` : 'alerts';
  const words = ['All', severity, what, service && `of ${service}`].filter(Boolean).join(' ') + inEnvironment(environment);
  if (serviceNamespace === undefined) return words;
  return `${words} (${serviceNamespace ? `service namespace ${serviceNamespace}` : 'no service namespace'})`;
}
