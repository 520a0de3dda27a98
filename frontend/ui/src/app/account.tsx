import { account } from '../state/login';
import { Icon } from '../components/icon';
import { Menu } from '../components/menu';
import { Message } from '../components/message';

/** The account menu, with the user's other tenants and logout. It is shown only behind the gateway. */
export function AccountMenu() {
  if (!account) return null;
  const { user, tenant, tenants, logout } = account;
  return (
    <Menu class="account" label={`Logged in as ${user}, tenant ${tenant}`} head={<><span>{tenant}</span><Icon name="down" /></>}>
      <p>{user}</p>
      {tenants.length > 1 && (
        <nav aria-label="Tenants">
          {tenants.map((t) => <a key={t.name} href={t.at} aria-current={t.name === tenant ? 'true' : undefined}>{t.name}</a>)}
        </nav>
      )}
      {logout && <form method="post" action={logout}><button type="submit">Log out</button></form>}
    </Menu>
  );
}

/** Replaces a page whose session has ended. On reload, the gateway starts a new login and then returns to the page. */
export function LoginEnded() {
  return (
    <main>
      <Message title="Your session has ended"><button type="button" class="button primary" onClick={() => location.reload()}>Log in again</button></Message>
    </main>
  );
}
