import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findOperation, mainOperations, type Role } from './roles';
import type { Row } from './service-map';

test('an address finds its operation, also without a role or with an outdated one', () => {
  const found = (roles: Role[], role?: Role) => findOperation(roles.map((r) => ({ name: 'GET', role: r })), { operation: 'GET', role })?.role;
  assert.equal(found(['request', 'probe'], 'probe'), 'probe');
  assert.equal(found(['probe', 'none', 'request']), 'request');
  assert.equal(found(['probe', 'none']), 'none');
  assert.equal(found(['wait'], 'probe'), 'wait');
});

test('other spans are folded, unless they are in trouble or all that there is', () => {
  const rows = [{ role: 'request' }, { role: 'none' }, { role: 'none', trouble: ['failing'] }] as Row[];
  assert.deepEqual(mainOperations(rows), [rows[0], rows[2]]);
  assert.deepEqual(mainOperations(rows.slice(1)), rows.slice(1));
});
