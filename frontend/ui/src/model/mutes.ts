// Tells which mutes select an alert, as the package notify does.
import type { Episode, Rule } from '../api/alerts';
import type { Finding } from '../api/findings';
import type { Conditions } from '../api/notifications';
import { inEnvironment } from './alerts';
import { noEnvironment } from './environments';

/** The name of the alerts of incidents. */
export const incidentAlert = 'ClewFinding';

export const conditionNames = ['name', 'service', 'serviceNamespace', 'environment', 'severity'] as const;

/** A service that an alert is about. Its namespace is empty if it has none, and absent if that is not known. */
interface Subject {
  name?: string;
  namespace?: string;
  sidecars?: string[];
}

/** What the conditions of a mute are compared with. The main service is the first. */
export interface Target {
  names: (string | undefined)[];
  services: Subject[];
  environment?: string;
  severity?: string;
}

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

/** A mute of all sidecars of a service is one of that service. */
const isNamed = ({ name, sidecars = [] }: Subject, condition: string): boolean =>
  meets(name, condition) || (sidecars.length > 0 && sidecars.every((sidecar) => meets(sidecar, condition)));

/** One service must meet both conditions. A namespace alone is compared with that of the main service. */
function selectsService({ service, serviceNamespace }: Conditions, { services }: Target): boolean {
  const isInNamespace = ({ namespace }: Subject = {}): boolean =>
    serviceNamespace === undefined || (namespace !== undefined && meets(namespace, serviceNamespace));
  if (!service) return isInNamespace(services.find((s) => s.name) ?? services[0]);
  return services.some((s) => isNamed(s, service) && isInNamespace(s));
}

export function selects(mute: Conditions, target: Target): boolean {
  const allows = (condition: string | undefined, ...values: (string | undefined)[]): boolean => !condition || values.some((value) => meets(value, condition));
  const hasLabels = allows(mute.name, ...target.names) && allows(mute.environment, target.environment) && allows(mute.severity, target.severity);
  return hasLabels && selectsService(mute, target);
}

/** Reports whether a mute has the conditions of a rule or an incident, and any others select all its targets. Ending it
 * then unmutes nothing else. */
export function isOwnMute(mute: Conditions, of: Conditions, targets: Target[]): boolean {
  const differing = conditionNames.filter((key) => mute[key] !== of[key]);
  return Boolean(of.name) && differing.every((key) => of[key] === undefined && targets.every((target) => selects(mute, target)));
}

export function alertTarget({ labels: l, services = [], serviceNamespace, environment }: Episode): Target {
  const namespace = l.service_namespace ?? serviceNamespace;
  const selected = services.filter((name) => name !== l.server && name !== l.client).map((name) => ({ name, namespace }));
  const ends = [{ name: l.server, namespace: l.server_service_namespace }, { name: l.dependency }, { name: l.client, namespace: l.client_service_namespace }];
  return { names: [l.alertname, l.objective], services: [{ name: l.service, namespace }, ...selected, ...ends], environment: l.environment ?? environment, severity: l.severity };
}

/** Returns the active alerts of a rule, or else what is known of its next one. */
export function ruleTargets({ alerts, name, objective, environment, stored }: Rule): Target[] {
  if (alerts.length > 0) return alerts.map(alertTarget);
  const labels = stored?.labels ?? {};
  const services = [objective?.service, labels.service].map((service) => ({ name: service, namespace: labels.service_namespace }));
  return [{ names: [name], services, environment, severity: labels.severity }];
}

/** The alert of an incident has one environment, however many the incident touches. */
const alertEnvironment = (f: Finding): string => f.alertEnvironment || f.environment || noEnvironment;

/** Returns the service of an incident, and then its dependency if it has one. */
function servicesOf(f: Finding): Subject[] {
  const own = { name: f.service, namespace: f.serviceNamespace ?? f.ownNamespace ?? '' };
  return f.dependency ? [own, { name: f.dependency, namespace: f.dependencyNamespace ?? '' }] : [own];
}

/** sidecars has the service of each sidecar. */
export function incidentTarget(f: Finding, sidecars: Record<string, string> = {}): Target {
  const services = servicesOf(f).map((s) => ({ ...s, sidecars: Object.keys(sidecars).filter((sidecar) => sidecars[sidecar] === s.name) }));
  return { names: [incidentAlert], services, environment: alertEnvironment(f), severity: f.severity };
}

/** The narrowest conditions that select an incident, also if its severity changes. */
export function incidentConditions(f: Finding): Conditions {
  const blamed = servicesOf(f).at(-1);
  return { name: incidentAlert, service: blamed?.name || undefined, serviceNamespace: blamed?.namespace, environment: alertEnvironment(f) };
}

/** Says which alerts a mute selects. */
export function scopeWords({ name, service, serviceNamespace, environment, severity }: Conditions): string {
  const what = name === incidentAlert ? 'incidents' : name ? `alerts named “${name}”` : 'alerts';
  const words = ['All', severity, what, service && `of ${service}`].filter(Boolean).join(' ') + inEnvironment(environment);
  if (serviceNamespace === undefined) return words;
  return `${words} (${serviceNamespace ? `service namespace ${serviceNamespace}` : 'no service namespace'})`;
}
