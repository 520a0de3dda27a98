// Reads the login details that the gateway puts in the page's meta tags. They are absent without a gateway.

/** The logged-in user. */
export interface Account {
  /** Absent behind a gateway of 0.6.0. */
  id?: string;
  /** Where this user's data is kept in the browser, and its key in hexadecimal. Absent without a login to end. */
  vault?: { name: string; key: string };
  user: string;
  tenant: string;
  tenants: { name: string; at: string }[];
  logout?: string;
}

export const metaContent = (name: string): string | undefined => document.querySelector<HTMLMetaElement>(`meta[name=${name}]`)?.content;

const text = metaContent('account');
export const account: Account | undefined = text ? JSON.parse(text) : undefined;

/** The Kubernetes namespaces of a namespace-restricted user, or null if the user is not restricted. */
export const namespaces: readonly string[] | null = metaContent('namespaces')?.split(',').filter(Boolean) ?? null;

/** It is not `tenant`, with which incidents and counts name one of several tenants that are read together. */
export const tenantParam = 'org';

/** The tenant in the page's address, or ''. Behind the gateway, the path names the tenant instead. */
export const chosenTenant: string = account ? '' : new URLSearchParams(window.location.search).get(tenantParam) ?? '';

/** The headers that every request to the API needs. The gateway refuses the request if another user has logged in. */
export const tenantHeaders: Record<string, string> = {};
if (chosenTenant) tenantHeaders['X-Scope-OrgID'] = chosenTenant;
if (account?.id) tenantHeaders['Clew-Page-Account'] = account.id;
