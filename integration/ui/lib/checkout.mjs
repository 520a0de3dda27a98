// Traces of one operation whose breakdown is known.

let ids = 0;
const nextID = (digits) => (++ids).toString(16).padStart(digits, '0');
const text = (key, stringValue) => ({ key, value: { stringValue } });

/** Returns requests to POST /orders, one a second. Each twentieth queries in a loop. The span audit runs in parallel
 * with a longer call. */
export function checkoutTraces({ traces, minutesAgo, version, priceMillis = 20 }) {
  const spans = { checkout: [], pricing: [], stock: [] };
  for (let i = 0; i < traces; i++) {
    const traceId = nextID(32);
    const start = Date.now() - minutesAgo * 60e3 + i * 1000;
    const span = (service, name, kind, parentSpanId, from, to, attributes = []) => {
      const spanId = nextID(16);
      const [startTimeUnixNano, endTimeUnixNano] = [from, to].map((ms) => `${start + ms}000000`);
      spans[service].push({ traceId, spanId, parentSpanId, name, kind, startTimeUnixNano, endTimeUnixNano, attributes });
      return spanId;
    };
    const queries = i % 20 === 0 ? 20 : 1;
    const priced = 4 + priceMillis;
    const reserved = priced + 6 + 8 * queries;
    const root = span('checkout', 'POST /orders', 2, '', 0, reserved + 2 + (i % 3));
    span('pricing', 'Price', 2, span('checkout', 'Price', 3, root, 2, priced), 3, priced - 1);
    span('checkout', 'audit', 1, root, 3, 15);
    const reserve = span('stock', 'Reserve', 2, span('checkout', 'Reserve', 3, root, priced, reserved), priced + 1, reserved - 1);
    for (let k = 0; k < queries; k++) {
      span('stock', 'SELECT items', 3, reserve, priced + 3 + 8 * k, priced + 11 + 8 * k, [text('db.query.text', `SELECT count FROM items WHERE note = '<b>' AND id = ${k}`)]);
    }
  }
  return {
    resourceSpans: Object.entries(spans).map(([service, list]) =>
      ({ resource: { attributes: [text('service.name', service), text('service.version', version)] }, scopeSpans: [{ spans: list }] })),
  };
}
