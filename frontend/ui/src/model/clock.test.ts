import assert from 'node:assert/strict';
import { test } from 'node:test';
import { noteServerTime, present } from './clock';

test('the present follows a server whose clock is ahead, until the browser has caught up', (t) => {
  const noon = Date.UTC(2031, 0, 1, 12);
  let browser = noon - 300e3;
  t.mock.method(Date, 'now', () => browser);
  const date = new Date(noon).toUTCString();
  assert.equal(noteServerTime(null), false);
  assert.equal(present(), browser);
  assert.equal(noteServerTime(date), true);
  assert.equal(present(), noon + 1000);
  assert.equal(noteServerTime(new Date(noon - 3600e3).toUTCString()), false);
  assert.equal(present(), noon + 1000);
  browser = noon + 400;
  assert.equal(noteServerTime(date), false);
  assert.equal(present(), noon + 1000);
});
