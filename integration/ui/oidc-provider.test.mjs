// The login at oidc-provider, which keeps to the specifications where others are lenient:
// claims of scopes are in UserInfo alone, only people who were asked for consent get a refresh
// token, and one that comes twice ends the session.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import Provider from 'oidc-provider';
import { startClew } from './lib/clew.mjs';
import { startProxy } from './lib/proxy.mjs';
import { until } from './lib/until.mjs';

let dir, server, proxy, clew, renewals = 0;

before(async () => {
  dir = mkdtempSync(join(tmpdir(), 'clew-provider-'));
  proxy = await startProxy('', ''); // the provider must know the address before the gateway is there
  const callback = `${proxy.url}/oidc/shop/callback`;
  server = http.createServer();
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const provider = new Provider(issuer, {
    clients: [{ client_id: 'clew', client_secret: 'secret', redirect_uris: [callback], grant_types: ['authorization_code', 'refresh_token'], response_types: ['code'] }],
    claims: { openid: ['sub'], email: ['email'], groups: ['groups'] },
    findAccount: (ctx, id) => ({ accountId: id, claims: () => ({ sub: id, email: `${id}@example.test`, groups: ['shop'] }) }),
    rotateRefreshToken: true,
    cookies: { keys: [randomBytes(16).toString('hex')] },
    ttl: { IdToken: 3, AccessToken: 60, AuthorizationCode: 60, Grant: 3600, Interaction: 600, RefreshToken: 3600, Session: 3600 },
  });
  provider.on('grant.success', (ctx) => { if (ctx.oidc.params.grant_type === 'refresh_token') renewals++; });
  server.on('request', provider.callback());
  const files = { // JSON is YAML
    tenants_file: { tenants: [{ name: 'shop', oidc: { clientID: 'clew', clientSecret: 'secret', issuerURL: issuer, redirectURL: callback, usernameClaim: 'email', groupClaim: 'groups', prompt: 'consent' } }] },
    rbac_file: {
      roles: [{ name: 'read', resources: ['traces'], tenants: ['shop'], permissions: ['read'] }],
      roleBindings: [{ name: 'read', roles: ['read'], subjects: [{ kind: 'group', name: 'shop' }] }],
    },
  };
  const settings = { multitenancy: true };
  for (const [key, content] of Object.entries(files)) {
    settings[`gateway.${key}`] = join(dir, key);
    writeFileSync(join(dir, key), JSON.stringify(content));
  }
  clew = await startClew(settings);
  proxy.target = clew.gateway;
});

after(async () => {
  await clew?.stop();
  await proxy?.stop();
  server?.closeAllConnections();
  server?.close();
  rmSync(dir, { recursive: true, force: true });
});

/** A browser that shows nothing, and so loads nothing from elsewhere. Both servers have the
 * same host, and share its cookies. */
class Person {
  cookies = new Map();

  async ask(url, form) {
    for (;;) {
      const res = await fetch(url, {
        method: form ? 'POST' : 'GET', body: form && new URLSearchParams(form), redirect: 'manual',
        headers: { Accept: 'text/html', Cookie: [...this.cookies].map((c) => c.join('=')).join('; ') },
      });
      for (const line of res.headers.getSetCookie()) {
        const [, name, value] = /^([^=]+)=([^;]*)/.exec(line);
        if (value === '' || /max-age=0/i.test(line)) this.cookies.delete(name);
        else this.cookies.set(name, value);
      }
      const to = res.headers.get('Location');
      if (!to) return { url, status: res.status, text: await res.text() };
      url = new URL(to, url).href;
      form = undefined;
    }
  }

  /** Sends the form of a page. */
  send(page, fields) {
    return this.ask(new URL(/action="([^"]+)"/.exec(page.text)[1], page.url).href, fields);
  }
}

test('a person logs in, and the session is renewed for several requests at a time', async () => {
  const ann = new Person();
  const services = `${proxy.url}/api/traces/v1/shop/api/services`;
  let page = await ann.ask(services);
  page = await ann.send(page, { prompt: 'login', login: 'ann', password: 'x' });
  page = await ann.send(page, { prompt: 'consent' });
  assert.equal(page.url, services);
  assert.equal(page.status, 200, page.text); // by a group that only UserInfo has
  await until('the session has been renewed twice', async () => {
    const answers = await Promise.all(Array.from({ length: 4 }, () => ann.ask(services)));
    for (const a of answers) assert.deepEqual([a.url, a.status], [services, 200]);
    return renewals >= 2;
  });
});
