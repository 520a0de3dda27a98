import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countedParams, differenceWords, headingOfCount, listedWords, spansRequest, type CountedSpans } from './counted';
import { readSubject, serviceSubject, subjectAddress } from './subject';

const time = { start: 60_000, end: 120_000 };
const cart = { name: 'cart' };

/** Returns what the Traces tab asks for a count, on a page that has found its operation to be of the kind server. */
function asked(of: CountedSpans): Record<string, string> {
  const query = new URLSearchParams({ ...subjectAddress(of.subject, 'traces').query, ...countedParams(3, of) });
  return spansRequest({ subject: serviceSubject(cart, query.get('operation') ?? undefined, 'server') }, query);
}

test('the errors of an operation are those of all its kinds', () => {
  const request = asked({ subject: serviceSubject(cart), only: { service: 'cart', operation: 'GET', group: 'a' }, time });
  assert.deepEqual(request, { service: 'cart', operation: 'GET', group: 'a', failed: 'false', exact: 'true' });
});

test('an operation without a name is not its whole service', () => {
  const request = asked({ subject: serviceSubject(cart, '', 'server'), time });
  assert.deepEqual(request, { service: 'cart', operation: '', kind: 'server', failed: 'false', exact: 'true' });
});

test('a count mentions sampling however many spans it has', () => {
  const words = (more: object): string => differenceWords({ spans: 40_000, storedSpans: 4999, storedTraces: 900, ...more }, undefined, new URLSearchParams());
  assert.equal(words({ moreStored: true }), '');
  assert.match(words({ sampled: true }), /^Only 4\s999 spans in 900 traces can be opened, because sampling/);
  assert.match(words({ sampled: true, moreStored: true }), /^Only some of these spans can be opened, because sampling/);
  assert.match(words({ sampled: true, moreStored: true, atLeast: true }), /^Only some of the spans were read\. .* because sampling/);
});

test('a list says if it has the slowest of only some traces', () => {
  const found = { spans: 40_000, storedSpans: 300, storedTraces: 200, moreStored: true };
  assert.equal(listedWords(found, 20, 'slowest'), 'The slowest 20 traces are listed.');
  assert.equal(listedWords({ ...found, ofStored: true }, 20, 'newest'), 'The newest 20 traces are listed.');
  assert.equal(listedWords({ ...found, ofStored: true }, 20, 'slowest'), 'The list has the slowest of only 200 traces, so others may be slower.');
});

test('a count selects the role that it has counted', () => {
  const roleOf = (of: Omit<CountedSpans, 'time'>): string | undefined => {
    const { path, query } = subjectAddress(of.subject, 'traces');
    const params = new URLSearchParams({ ...query, ...countedParams(3, { ...of, time }) });
    return spansRequest({ subject: readSubject(path, params) }, params).role;
  };
  const repeats = serviceSubject(cart, 'GET', 'server', 'repeat');
  assert.equal(roleOf({ subject: serviceSubject(cart) }), 'request');
  assert.equal(roleOf({ subject: serviceSubject(cart), only: { caller: 'web' } }), undefined);
  assert.equal(roleOf({ subject: repeats }), 'repeat');
  assert.equal(roleOf({ subject: repeats, only: { group: 'a' } }), undefined);
  assert.equal(roleOf({ subject: repeats, only: { group: 'a', probes: 'true' } }), 'probe');
  assert.equal(roleOf({ only: { service: 'cart', role: 'wait' } }), 'wait');
});

test('a heading keeps the case of what the spans say', () => {
  for (const text of ['java.lang.NullPointerException', 'select * from carts', 'getUser in cart', 'calls.list in phone', 'timeout']) assert.equal(headingOfCount(text), text);
  assert.deepEqual(['calls', 'calls from web to cart', 'failed requests of acme', 'slow requests of the incident'].map(headingOfCount), ['Calls', 'Calls from web to cart', 'Failed requests of acme', 'Slow requests of the incident']);
});
