// What the gateway says in the page of who is logged in. Without a gateway it says nothing.

/** Who is logged in. */
export interface Account {
  user: string;
  tenant: string;
  tenants: { name: string; at: string }[];
  logout?: string;
}

const metaContent = (name: string): string | undefined => document.querySelector<HTMLMetaElement>(`meta[name=${name}]`)?.content;

const text = metaContent('account');
export const account: Account | undefined = text ? JSON.parse(text) : undefined;

/** The Kubernetes namespaces whose spans the reader sees whole; null: all spans. */
export const namespaces: readonly string[] | null = metaContent('namespaces')?.split(',').filter(Boolean) ?? null;
