// What a page can be about: a service, one of its operations, or a dependency. Each has one page with the same tabs.
import type { Finding } from './answers';
import { readRole, type Role } from './roles';
import { readService, serviceLabel, serviceOfNode, serviceParams, type ServiceID } from './services';
import { otherOperations } from './traceql';

export interface ServiceSubject {
  of: 'service';
  service: ServiceID;
  /** Present if the subject is one operation. A span name is accepted too. */
  operation?: string;
  /** The operation's span kind. Without it, the page takes the first operation of that name. */
  kind?: string;
  /** The operation's role. Spans of one name and kind can have several. */
  role?: Role;
}

export interface DependencySubject {
  of: 'dependency';
  name: string;
  /** "database", "cache", "queue" or "external". Empty if it is not known. */
  kind: string;
}

export type Subject = ServiceSubject | DependencySubject;

export const tabs = ['overview', 'breakdown', 'errors', 'traces', 'customers', 'alerts'] as const;
export type Tab = (typeof tabs)[number];

/** A path of the app, with its URL parameters. */
export interface Address {
  path: string;
  query: Record<string, string>;
}

/** Returns the subject for a service, or for one of its operations. It accepts the rows of API responses. */
export const serviceSubject = ({ name, serviceNamespace }: ServiceID, operation?: string, kind?: string, role?: Role): ServiceSubject =>
  ({ of: 'service', service: { name, serviceNamespace }, operation, kind, role });

/** Returns the subject for a row of a service's overview: an operation, or without a kind the service itself. */
export const rowSubject = (service: ServiceID, row: { name: string; kind?: string; role?: Role }): ServiceSubject =>
  serviceSubject(service, row.kind && row.name, row.kind, row.role);

/** Returns the subject for a node of the map. The external callers have none. */
export function nodeSubject(n: { name: string; kind: string; peer?: string; serviceNamespace?: string }): Subject | undefined {
  if (n.kind === 'user') return undefined;
  return n.kind === 'service' ? serviceSubject(serviceOfNode(n)) : { of: 'dependency', name: n.peer ?? n.name, kind: n.kind };
}

/** Reports whether a subject is the sum of rare operations or peers, which no query selects. */
export const isFolded = (s: Subject | undefined): boolean => (s?.of === 'service' ? s.operation : s?.name) === otherOperations;

/** Returns the address of a tab. Without a subject, it is the page that shows the same for all spans. */
export function subjectAddress(s: Subject | undefined, tab: Tab = 'overview'): Address {
  if (!s) return { path: tab === 'overview' ? '/services' : `/${tab}`, query: {} };
  const rest = { ...(s.kind && { kind: s.kind }), ...(tab !== 'overview' && { tab }) };
  if (s.of === 'dependency') return { path: '/dependency', query: { name: s.name, ...rest } };
  const role = s.role !== 'request' && s.role;
  return { path: '/service', query: { ...serviceParams(s.service, 'name'), ...(s.operation !== undefined && { operation: s.operation }), ...(role && { role }), ...rest } };
}

/** Reads what subjectAddress wrote. */
export function readSubject(path: string, query: URLSearchParams): Subject | undefined {
  const kind = query.get('kind') ?? undefined;
  if (path.startsWith('/dependency')) return { of: 'dependency', name: query.get('name') ?? '', kind: kind ?? '' };
  return /^\/service\/?$/.test(path) ? serviceSubject(readService(query, 'name'), query.get('operation') ?? undefined, kind, readRole(query)) : undefined;
}

export const readTab = (query: URLSearchParams): Tab => tabs.find((t) => t === query.get('tab')) ?? 'overview';

/** "GET /cart · shop/cart", for the title of a page. */
export function subjectLabel(s: Subject): string {
  if (s.of === 'dependency') return s.name;
  return s.operation ? `${s.operation} · ${serviceLabel(s.service)}` : serviceLabel(s.service);
}

/** What a tab shows. Without a subject, it is a page of its own, about all spans. */
export interface TabProps {
  /** The open incidents, which the page has loaded. */
  open?: Finding[];
  subject?: Subject;
}

/** Returns the parameters that select a subject's spans of all roles in an API request. */
export function selectionOf(s: Subject): Record<string, string> {
  if (s.of === 'dependency') return { dependency: s.name, dependencyKind: s.kind };
  return { ...serviceParams(s.service), ...(s.operation !== undefined && { operation: s.operation }), ...(s.kind && { kind: s.kind }) };
}

/** Returns the parameters that select the calls which a subject's page counts. */
export function callsSelection(s: Subject): Record<string, string> {
  const role = s.of === 'service' && (s.operation === undefined && !s.kind ? 'request' : s.role);
  return { ...selectionOf(s), ...(role && { role }) };
}
