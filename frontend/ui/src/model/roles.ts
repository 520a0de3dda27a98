// What a span counts as. The server decides that, and the pages only name it.
import type { Row } from './service-map';
import { isUnhealthy } from './trouble';

export type Role = NonNullable<Row['role']>;

/** The words for each role, in the order in which a service's page lists them. */
export const roles: Record<Role, { title: string; one: string; note?: string }> = {
  request: { title: 'Requests', one: 'A request' },
  probe: { title: 'Probes', one: 'A probe', note: 'Health checks do not count as requests.' },
  wait: { title: 'Waits for work', one: 'A wait for work', note: 'Only their failures count.' },
  repeat: { title: 'Repeats', one: 'A repeat', note: 'Another span counts the same call.' },
  none: { title: 'Other spans', one: 'Not a request' },
};

export const roleOrder = Object.keys(roles) as Role[];

export const readRole = (query: URLSearchParams): Role | undefined => roleOrder.find((role) => role === query.get('role'));

/** Reports whether a role is listed apart from a service's work. */
export const isApart = (role: Role | undefined): boolean => role === 'probe' || role === 'wait' || role === 'repeat';

/** Leaves out the healthy spans without a role, unless a service has nothing else. */
export function mainOperations(rows: Row[]): Row[] {
  return rows.every((r) => r.role === 'none') ? rows : rows.filter((r) => r.role !== 'none' || isUnhealthy(r));
}

/** Returns the row that an address means. Its role may be missing, or have been overruled since, so any other will do. */
export function findOperation<T extends Pick<Row, 'name' | 'kind' | 'role'>>(rows: T[] | undefined, wanted: { operation?: string; kind?: string; role?: Role }): T | undefined {
  const named = rows?.filter((r) => r.name === wanted.operation && r.kind === (wanted.kind ?? r.kind)) ?? [];
  return named.find((r) => r.role === (wanted.role ?? 'request')) ?? named.find((r) => !isApart(r.role)) ?? named[0];
}
