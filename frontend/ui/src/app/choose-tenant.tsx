// With multitenancy, and neither the gateway nor a proxy to name the tenant, the user names it.
import { chosenTenant, tenantParam } from '../state/login';
import { apiURL, useLocation } from '../state/router';
import { Message } from '../components/message';

/** Asks for the tenant, and loads the current page again with it. */
export function ChooseTenant() {
  const kept = [...useLocation().query].filter(([name]) => name !== tenantParam);
  return (
    <Message title="Choose a tenant">
      Multitenancy is on. Enter the name that your senders put in the header X-Scope-OrgID. Spans that were stored without multitenancy are in <code>single-tenant</code>.
      <form class="actions">
        {kept.map(([name, value], i) => <input key={i} type="hidden" name={name} value={value} />)}
        <div class="field">
          <input type="text" name={tenantParam} aria-label="Tenant" placeholder="Tenant" pattern="[!-~]+" autocapitalize="none" spellcheck={false} required />
        </div>
        <button type="submit" class="button primary">Open</button>
      </form>
    </Message>
  );
}

/** Shows the chosen tenant, and leads back to the question. The target makes the browser load the app anew. */
export function ChosenTenant() {
  if (!chosenTenant) return null;
  return <a class="chosen-tenant" href={apiURL('services').href} target="_top" title="Choose another tenant">{chosenTenant}</a>;
}
