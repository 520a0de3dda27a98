import { useEffect, useRef } from 'preact/hooks';
import { account } from './login';
import { useStore } from './store';
import { loggedOut } from '../api/http';
import { Banner } from '../components/banner';
import { Icon } from '../components/icon';

/** The account menu, with the user's other tenants and logout. It is shown only behind the gateway. */
export function AccountMenu() {
  const menu = useRef<HTMLDetailsElement>(null);
  useEffect(() => {
    const close = (e: Event) => {
      const inside = e.target instanceof Node && menu.current?.contains(e.target);
      if (menu.current && (!inside || (e instanceof KeyboardEvent && e.key === 'Escape'))) menu.current.open = false;
    };
    addEventListener('pointerdown', close);
    addEventListener('keydown', close);
    return () => {
      removeEventListener('pointerdown', close);
      removeEventListener('keydown', close);
    };
  }, []);
  if (!account) return null;
  const { user, tenant, tenants, logout } = account;
  return (
    <details class="account" ref={menu}>
      <summary aria-label={`Logged in as ${user}, tenant ${tenant}`}><span>{tenant}</span><Icon name="down" /></summary>
      <div class="account-menu">
        <p>{user}</p>
        {tenants.length > 1 && (
          <nav aria-label="Tenants">
            {tenants.map((t) => <a key={t.name} href={t.at} aria-current={t.name === tenant ? 'true' : undefined}>{t.name}</a>)}
          </nav>
        )}
        {logout && <form method="post" action={logout}><button type="submit">Log out</button></form>}
      </div>
    </details>
  );
}

/** Tells the user that the session expired while the page was open. On reload, the gateway starts a new login and
 * then returns to the page. */
export function LoginEnded() {
  const ended = useStore(loggedOut);
  if (!account || !ended) return null;
  return <Banner onRetry={() => location.reload()} retry="Log in again">Your session has expired.</Banner>;
}
