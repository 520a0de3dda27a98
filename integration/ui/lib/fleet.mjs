// Traces of made-up fleets, for the map and for comparing.
import { random } from './traces.mjs';

const hex = (n, digits) => n.toString(16).padStart(digits, '0');
const attributes = (all) => Object.entries(all).map(([key, v]) => ({ key, value: { stringValue: String(v) } }));

/** Collects spans; otlp() returns them. Times are milliseconds. */
export function spans() {
  const resources = new Map();
  let count = 0;
  return {
    /** Adds a span, and returns what its children name as their parent. A root has a trace in place of one. */
    add({ service, resource = {}, parent, trace = parent?.trace, id = hex(++count, 16), name = 'call', kind = 2, at = parent.at, took, tags = {}, error, traceState }) {
      const key = JSON.stringify([service, resource]);
      if (!resources.has(key)) resources.set(key, { resource: { attributes: attributes({ 'service.name': service, ...resource }) }, scopeSpans: [{ spans: [] }] });
      const nanos = (ms) => String(BigInt(Math.round(ms * 1000)) * 1000n);
      resources.get(key).scopeSpans[0].spans.push({
        traceId: trace, spanId: id, parentSpanId: parent?.id ?? '', traceState, name, kind, startTimeUnixNano: nanos(at), endTimeUnixNano: nanos(at + took),
        attributes: attributes(tags), status: error ? { code: 2, message: error } : {},
      });
      return { id, trace, at };
    },
    otlp: () => ({ resourceSpans: [...resources.values()] }),
  };
}

export const traceID = (prefix, n) => prefix + hex(n, 32 - prefix.length);

export const oddNames = ['say "hi" \\ <b>now</b>', 'خدمة الدفع', 'a-very-long-name-'.repeat(12)];

/** 200 services in 20 namespaces with 40 databases, in the five minutes from a time on and
 * in the five before. ledger-3 fails since then, search-5 is slower, and mail-0 is no longer
 * called by the first of the odd names, which are services too. */
export function largeFleet(from) {
  const rnd = random(200);
  const teams = 'edge web mobile account cart order search catalog price promo stock ship ledger tax risk mail media review geo auth'.split(' ');
  const all = teams.flatMap((team, t) => Array.from({ length: 10 }, (_, i) => ({ service: `${team}-${i}`, resource: { 'k8s.namespace.name': team }, t, i })));
  oddNames.forEach((name, i) => { all[7 + i].service = name; });
  const named = (name) => all.find((s) => s.service === name);
  const edges = [];
  for (const s of all) {
    const team = all.slice(s.t * 10, s.t * 10 + 10);
    if (s.i > 0) edges.push([team[Math.floor((s.i - 1) / 3)], s]);
    // Teams are in five tiers, and call the first services of later ones; a few call back.
    const later = all.filter((o) => o.i < 2 && Math.floor(o.t / 4) > Math.floor(s.t / 4) && o.t < s.t + 10);
    for (let n = 0; n < 2 && later.length > 0 && s.i < 4; n++) edges.push([s, later[Math.floor(rnd() * later.length)]]);
    if (s.i >= 8) edges.push([s, `pg-${teams[s.t]}-${s.i}`]);
  }
  edges.push([named('mail-1'), named('account-0')], [named('tax-2'), named('tax-2')], [named(oddNames[0]), named('mail-0')]);

  const out = spans();
  let traces = 0;
  for (const now of [false, true]) {
    for (const [caller, callee] of edges) {
      const [fails, slow, gone] = [callee.service === 'ledger-3', callee.service === 'search-5', caller.service === oddNames[0] && callee.service === 'mail-0'];
      if (gone && now) continue;
      for (let n = 0; n < (fails || slow || gone ? 120 : 2); n++) {
        const took = (10 + 5 * rnd()) * (slow && now ? 80 : 1);
        const tags = callee.service ? {} : { 'db.system.name': 'postgresql', 'server.address': callee };
        const parent = out.add({ ...caller, trace: traceID('f1', ++traces), kind: 3, at: from - (now ? 0 : 300e3) + 290e3 * rnd(), took: took + 1, tags });
        if (callee.service) out.add({ ...callee, parent, took, error: fails && now && n % 2 ? 'books are closed' : undefined });
        // An untraced client calls it too. That makes it an entry, whose slowdown pages.
        if (slow) out.add({ ...callee, parent: { trace: traceID('f1', ++traces), id: 'ffffffffffffffff', at: parent.at }, took });
      }
    }
  }
  return out.otlp();
}
