// Time ranges and requests that are drawn from a seed, and the pushes in which their spans arrive.
// Times are Unix milliseconds. Ranges have even bounds and spans odd starts, so no span lies on a bound.
import { spans, traceID } from './fleet.mjs';
import { random } from './traces.mjs';

/**
 * @typedef {{ name: string, from: number, to: number, query: Record<string, string> }} Range
 * @typedef {object} Span What spans().add takes, and what is true of that span.
 * @property {string} trace
 * @property {string} id
 * @property {Span} [parent]
 * @property {Span} [child]
 * @property {string} service
 * @property {string} name
 * @property {number} kind
 * @property {number} at
 * @property {number} took
 * @property {Record<string, string | number>} tags
 * @property {string} [error] The message of an error status.
 * @property {'ok' | 'failed' | 'refused'} outcome
 * @property {number} weight
 * @property {Record<string, string>} [resource]
 */

export const [second, minute, hour, day] = [1000, 60e3, 3600e3, 86400e3];
export const [server, client] = [2, 3];

const ok = { code: 200, outcome: 'ok' };
const failed = (code, error) => ({ code, error, outcome: 'failed' });

/** How the root, its call and the callee end. The status of a span does not always tell its outcome. */
const fates = [
  ...Array(8).fill([ok, ok, ok]),
  [failed(500, 'no template'), ok, ok],
  [failed(500), ok, ok],
  [{ code: 404, error: 'no such page', outcome: 'refused' }, ok, ok],
  [failed(502, 'bad gateway'), failed(500, 'call went wrong'), failed(500, 'no shelf')],
  [ok, failed(500, 'call went wrong'), failed(500, 'no ledger')],
];

/** OpenTelemetry's sampling thresholds, by the weight that they give. */
const thresholds = { 2: '8', 4: 'c', 64: 'fc' };

/**
 * Draws everything. now is the last moment before clock with a drawn place in its minute, so a seed puts the same
 * spans into the same minutes whenever it runs. Which of them share an hour depends on the clock.
 * @param {bigint} seed
 * @param {number} clock
 * @returns {{ now: number, ranges: Range[], pushes: Span[][] }}
 */
export function draw(seed, clock) {
  const dice = diceOf(seed);
  const now = clock - (clock - dice.even(0, minute)) % minute;
  const ranges = drawRanges(dice, now);
  const edges = ranges.flatMap(({ from, to }) => [from - 1, from + 1, to - 1, to + 1]).filter((at) => at < now);
  const ages = [[20, 20 * second], [60, 20 * minute], [120, 3 * hour], [60, 30 * hour], [20, 8 * day]];
  const starts = ages.flatMap(([count, most]) => Array.from({ length: count }, () => now - dice.even(0, most) - 1));
  const requests = [
    ...[...edges, ...starts].map((at) => ({ at, wait: dice.even(2, 20) })),
    // Long requests, which make their call minutes after they began. Some do so just across an edge.
    ...[...edges, ...starts.filter(() => dice.chance(0.03))].map((at) => {
      const wait = dice.even(minute, 12 * minute);
      return { at: at - wait, wait };
    }),
  ];
  return { now, ranges, pushes: drawPushes(dice, now, requests.map((r, n) => drawRequest(dice, now, n + 1, r))) };
}

function diceOf(seed) {
  // Neighbouring seeds would begin with nearly the same numbers.
  const next = random(Number(seed * 2654435761n % 2n ** 32n));
  return {
    chance: (share) => next() < share,
    pick: (list) => list[Math.floor(next() * list.length)],
    even: (least, most) => 2 * Math.floor((least + next() * (most - least)) / 2),
  };
}

/** @returns {Range[]} */
function drawRanges(dice, now) {
  const relative = (name, lookback, length) => ({ name, from: now - length, to: now, query: { lookback } });
  const fixed = (name, from, to) => ({ name, from, to, query: { lookback: 'custom', start: `${from}000`, end: `${to}000` } });
  const wholeMinute = (ms) => ms - ms % minute;
  const [end, shortEnd] = [now - dice.even(0, 30 * minute), now - dice.even(minute, 15 * minute)];
  return [
    relative('a short relative range', ...dice.pick([['5m', 5 * minute], ['15m', 15 * minute], ['1h', hour], ['3h', 3 * hour]])),
    relative('the last day', '24h', day),
    relative('the last week', '7d', 7 * day),
    fixed('a range of whole minutes', wholeMinute(now - dice.even(hour, 3 * hour)), wholeMinute(now - dice.even(0, 50 * minute))),
    fixed('hours that are not aligned', end - dice.even(hour, 20 * hour), end),
    fixed('minutes that are not aligned', shortEnd - dice.even(10 * second, 5 * minute), shortEnd),
  ];
}

/**
 * A request to the service web, which waits, calls another service, and ends.
 * @returns {Span[]}
 */
function drawRequest(dice, now, n, { at, wait }) {
  const weight = dice.pick([1, 1, 1, 1, 1, 2, 4, 64]);
  // The users of the last minute are new.
  const user = `${at > now - minute ? 'new' : 'old'}-${dice.even(0, 40)}`;
  const fate = dice.pick(fates);
  const [service, name] = dice.pick([['stock', 'GET /items'], ['pay', 'POST /charge']]);
  const work = dice.chance(0.05) ? dice.even(second, 5 * second) : dice.even(10, 400);
  const chain = [
    { service: 'web', name: 'GET /shop', kind: server, at, took: wait + work + 4 + dice.even(2, 50) },
    { service: 'web', name, kind: client, at: at + wait, took: work + 4 },
    { service, name, kind: server, at: at + wait + 2, took: work },
  ].map((span, i) => ({
    ...span, trace: traceID('d', n), id: String(i + 1).padStart(16, '0'), error: fate[i].error, outcome: fate[i].outcome, weight,
    traceState: thresholds[weight] && `ot=th:${thresholds[weight]}`,
    tags: { 'http.request.method': span.name.split(' ')[0], 'http.response.status_code': fate[i].code, user },
  }));
  // One span of the three names the customer, or none.
  if (n % 4 < chain.length) chain[n % 4].tags['customer.id'] = `firm-${n % 7}`;
  // No span may start in the future.
  const begun = chain[2].at < now ? chain : chain.slice(0, 1);
  return begun.map((span, i) => Object.assign(span, { parent: begun[i - 1], child: begun[i + 1] }));
}

/**
 * Divides spans among three pushes. The first has those that are on time, and the last the fresh ones. Whole requests
 * and single spans come late, and some spans are sent twice, in one push or in two: unchanged, through another
 * Collector, or once before they have ended.
 * @returns {Span[][]}
 */
function drawPushes(dice, now, requests) {
  const pushes = [[], [], []];
  for (const request of requests) {
    const usual = request[0].at > now - minute ? 2 : dice.pick([0, 0, 0, 0, 1, 2]);
    for (const span of request) {
      pushes[dice.chance(0.1) ? dice.pick([1, 2]) : usual].push(span);
      if (dice.chance(0.15)) dice.pick(pushes).push(dice.pick(copiesOf(span)));
    }
  }
  return pushes;
}

/** @returns {Span[]} */
function copiesOf(span) {
  // Without a status code, the early copy would take its outcome from its caller.
  const tags = { ...span.tags, 'http.response.status_code': ok.code };
  return [span, { ...span, resource: { 'collector.name': 'second' } }, { ...span, took: 2, tags, error: undefined, outcome: 'ok' }];
}

/** @param {Span[]} push */
export function otlpOf(push) {
  const all = spans();
  for (const span of push) all.add(span);
  return all.otlp();
}
