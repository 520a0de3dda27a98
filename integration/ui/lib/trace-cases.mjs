// Traces that have been hard on the trace page.

const hex = (n) => n.toString(16).padStart(16, '0');
export const idOf = (name) => name.padEnd(32, '0');
const pair = (key, v) => ({ key, value: typeof v === 'object' ? v : { stringValue: v } });
export const pairs = (o) => Object.entries(o).map(([k, v]) => pair(k, v));

export const ids = { gaps: idOf('9a'), names: idOf('a1'), skew: idOf('c1'), order: idOf('d1'), batch: idOf('ba'), late: idOf('1a') };
export const spanID = hex;

/** rows are [service, number, parent's number, name, from, to, more], in milliseconds after the start. */
export function trace(id, rows, ago = 120_000) {
  const start = BigInt(Date.now() - ago) * 1_000_000n;
  const at = (ms) => String(start + BigInt(Math.round(ms * 1e6)));
  return {
    resourceSpans: [...new Set(rows.map((r) => r[0]))].map((service) => ({
      resource: { attributes: pairs({ 'service.name': service, 'k8s.pod.name': `${service.slice(0, 20)}-7d9` }) },
      scopeSpans: [{
        spans: rows.filter((r) => r[0] === service).map(([, n, parent, name, from, to, more]) => ({
          traceId: id, spanId: hex(n), parentSpanId: parent ? hex(parent) : '', name, startTimeUnixNano: at(from), endTimeUnixNano: at(to),
          ...more, events: more?.events?.map((e) => ({ ...e, timeUnixNano: at(to) })),
        })),
      }],
    })),
  };
}

/** Attributes whose names or values a query must take care of. */
export const awkward = {
  'user name': 'Ada "A" \\ <b>', 'a=b': { intValue: '-9223372036854775808' }, 'span.kind of': { boolValue: true }, 'größe': { doubleValue: 1e-7 },
  'whole-ratio': { doubleValue: 2 }, 'say "x"': 'line\nbreak', 'http.status': '200', duration: 'long',
};

const hour = 3600e3;

export const cases = () => [
  trace(ids.gaps, [['batch', 1, 0, '400 calls', 0, 60_000], ...Array.from({ length: 400 }, (_, k) => ['orders', k + 2, 1, 'call', k * 150, k * 150 + 100])]),
  trace(ids.names, [
    ['very-long-service-name-'.repeat(8), 1, 0, 'GET /very/long/path'.repeat(9), 0, 500, { status: { code: 2 } }],
    ['خدمة-الدفع', 2, 1, 'معالجة الطلب رقم ١٢٣', 10, 60, { status: { code: 2 } }],
    ['שירות', 3, 1, '12 הזמנות', 70, 120],
    ['override\u202e', 4, 1, 'abc\u202egnp.exe', 130, 180],
    ...Array.from({ length: 20 }, (_, k) => [`service-${k}`, k + 5, 1, 'work', 200 + k * 10, 210.001 + k * 10]),
  ]),
  trace(ids.skew, [
    ['front', 1, 0, 'GET /skew', 0, 200, { kind: 2 }], ['front', 2, 1, 'call back', 20, 170, { kind: 3 }],
    ['back', 3, 2, 'GET /skew', 35 - hour, 155 - hour, { kind: 2 }], ['back', 4, 3, 'SELECT', 60 - hour, 120 - hour],
  ]),
  trace(ids.order, [
    ['shop', 1, 0, 'POST /orders', 0, 300, { kind: 2, attributes: pairs(awkward), links: [{ traceId: ids.skew, spanId: hex(2) }, { traceId: idOf('404'), spanId: hex(1) }] }],
    ['stock', 2, 1, 'SELECT items', 20, 200, {
      status: { code: 2, message: 'deadlock' },
      attributes: pairs({
        'db.query.text': "SELECT i.id, i.name FROM items i LEFT JOIN stock s ON s.item = i.id WHERE i.shop = $1 AND s.state = 'on  hand' ORDER BY i.name LIMIT 20",
        'app.request': '{"order":9223372036854775807,"items":["tea"],"gift":false}', 'code.file.path': 'src/my stock/items.java', 'code.line.number': { intValue: '42' },
        ...Object.fromEntries(Array.from({ length: 12 }, (_, k) => [`flag.${k}`, k === 7 ? 'Canary' : 'off'])),
      }),
      events: [{
        name: 'exception',
        attributes: pairs({ 'exception.stacktrace': `java.sql.SQLException: deadlock\n\tat shop.Items.read(Items.java:42)\n${'\tat org.apache.catalina.Valve.invoke(Valve.java:1)\n'.repeat(30)}Caused by: timeout` }),
      }],
    }],
  ]),
  trace(ids.batch, [['mailer', 1, 0, 'send mails', 0, 90], ['mailer', 7, 1, 'read', 5, 50, { links: [{ traceId: ids.gaps, spanId: hex(300) }, { traceId: ids.order, spanId: hex(2) }] }]], 60_000),
  trace(ids.late, [['audit', 1, 0, 'earlier check', 0, 90, { links: [{ traceId: ids.order, spanId: hex(1) }] }]], 5 * hour),
];
