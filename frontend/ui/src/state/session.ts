// Behind the gateway, a page shows nothing once its user's session has ended, or another user has logged in.
import { account, tenantHeaders } from './login';
import { createStore } from './store';

/** It stays true until the page is loaded again. */
export const sessionEnded = createStore(false);

/** Notes that the gateway no longer accepts this page's user. */
export function endSession(): void {
  if (account) sessionEnded.set(true);
}

/** Asks the gateway for a small file. After a logout, only an answer shows that it was another tenant's. */
async function check(afterLogout: boolean): Promise<void> {
  const res = await fetch(new URL('theme.js', document.baseURI), { method: 'HEAD', headers: tenantHeaders }).catch(() => undefined);
  if (res?.status === 401 || (afterLogout && !res?.ok)) endSession();
}

if (account) {
  // The gateway's own pages post here too (gateway/loginpage/session.js).
  const tabs = new BroadcastChannel('clew.session');
  tabs.onmessage = (e) => check(e.data === 'logout');
  tabs.postMessage('login');
  document.addEventListener('visibilitychange', () => document.hidden || check(false));
  // Some browsers keep a page in their back-forward cache despite no-store.
  addEventListener('pagehide', (e) => {
    if (!e.persisted) return;
    document.body.replaceChildren();
    document.title = 'Clew';
  });
  addEventListener('pageshow', (e) => e.persisted && location.reload());
}
