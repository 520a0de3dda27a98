// What an alert can be about. A chart links to the editor with its subject in the URL.
import { exact, inputUnits } from './alerts';
import type { Finding, Unit } from './answers';
import { noEnvironment } from './environments';
import { isOfAllServices } from './findings';
import { otherSpans } from './own-service';
import { readRole, type Role } from './roles';
import { serviceLabel, serviceParams, type ServiceID } from './services';
import { otherOperations, quote, spanset } from './traceql';
import { conditionsOf, narrow } from './traceql-query';

export type Subject =
  | { of: 'service'; service: ServiceID; operation?: string; kind?: string; role?: Role }
  /** name is the label value in the service graph's metrics. connections is TraceQL for the spans that get its connections. */
  | { of: 'dependency'; name: string; kind: string; connections?: string }
  /** A TraceQL query for spans. */
  | { of: 'spans'; q: string; name?: string }
  | { of: 'models'; model?: string; service?: string }
  /** PromQL, or a TraceQL metrics query. */
  | { of: 'query'; q: string; unit: Unit };

/** Returns the URL parameters of the editor. measure is the key of the measure that it selects first. */
export function subjectParams(s: Subject, measure?: string): Record<string, string> {
  const all = { ...s, ...(s.of === 'service' && serviceParams(s.service)), measure };
  return Object.fromEntries(Object.entries(all).filter((e): e is [string, string] => typeof e[1] === 'string'));
}

/** Reads what subjectParams wrote. The default is a service that has yet to be chosen. */
export function readSubject(p: URLSearchParams): Subject {
  const get = (name: string): string | undefined => p.get(name) ?? undefined;
  const of = get('of');
  switch (of) {
    case 'dependency':
      return { of, name: get('name') ?? '', kind: get('kind') ?? '', ...(get('connections') && { connections: get('connections') }) };
    case 'spans':
      return { of, q: get('q') || '{ }', name: get('name') };
    case 'models':
      return { of, model: get('model'), service: get('service') };
    case 'query':
      return { of, q: get('q') ?? '', unit: (['ratio', 'seconds', 'rate'] as const).find((u) => u === get('unit')) ?? '' };
    default:
      return { of: 'service', service: { name: get('service') ?? '', serviceNamespace: get('serviceNamespace') }, operation: get('operation'), kind: get('kind'), role: readRole(p) };
  }
}

/** Starts the names of the URL parameters that hold the fields of the editor's form. */
export const fieldPrefix = 'set.';

/** Removes the condition that the server adds to its queries while an environment is selected. The editor has a field for it. */
export const withoutEnvironment = (q: string, name: string): string =>
  (name ? q.replace(` && span:environment = ${quote(name === noEnvironment ? '' : name)} }`, ' }') : q);

/** A rate per second below that of one call in the editor's usual window. */
const noCalls = 0.001;

/** Returns the alert that watches the calls and the measure of a finding, or undefined if no query measures that.
 * fields are URL parameters. They have the finding's time, and guess a threshold halfway between its values before and during it. */
export function alertOnFinding(f: Finding, environment: string): { subject: Subject; measure?: string; fields: Record<string, string> } | undefined {
  if (f.kind === 'lag' || f.kind === 'calls') return undefined;
  const unit: Unit = f.measure === 'rate' ? 'rate' : f.kind === 'errors' || f.kind === 'status' ? 'ratio' : 'seconds';
  const threshold = f.kind === 'silent' ? noCalls : exact(Number(((f.before + f.now) / 2).toPrecision(2)) * inputUnits[unit].factor);
  const fields = { [`${fieldPrefix}op`]: f.now < f.before ? '<' : '>', guess: String(threshold), watched: `${f.since}-${f.until ?? ''}` };
  if (isOfAllServices(f)) return { subject: { of: 'spans', q: otherSpans, name: 'All services' }, measure: f.measure, fields };
  const [calls, affected] = [f.query, f.selection].map((q) => narrow(withoutEnvironment(q, environment), spanset(f.only ?? '')));
  if (f.kind === 'status') return { subject: { of: 'query', q: `(${affected} | rate()) / (${calls} | rate())`, unit }, fields };
  const service = { name: f.service, serviceNamespace: f.serviceNamespace };
  const peer = f.dependency ?? f.peer;
  if (f.operation && f.operation !== otherOperations && !peer && !f.only) {
    // A service may serve and call an operation of one name.
    const kind = conditionsOf(calls)?.map((c) => /^kind = (\w+)$/.exec(c)?.[1]).find(Boolean);
    return { subject: { of: 'service', service, operation: f.operation, kind }, measure: f.measure, fields };
  }
  return { subject: { of: 'spans', q: calls, name: serviceLabel(service) + (peer ? ` to ${peer}` : '') }, measure: f.measure, fields };
}
