// Serves one request for each mix of two flags, with the hook of OpenFeature that the argument names. A request fails if
// new-pricing is on. It prints the OTLP of each request as a line of JSON, with the variants that the program got.
const { trace, SpanKind, SpanStatusCode } = require('@opentelemetry/api');
const { logs } = require('@opentelemetry/api-logs');
const { JsonLogsSerializer, JsonTraceSerializer } = require('@opentelemetry/otlp-transformer');
const { resourceFromAttributes } = require('@opentelemetry/resources');
const { InMemoryLogRecordExporter, LoggerProvider, SimpleLogRecordProcessor } = require('@opentelemetry/sdk-logs');
const { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } = require('@opentelemetry/sdk-trace-node');
const { InMemoryProvider, OpenFeature } = require('@openfeature/server-sdk');
const hooks = require('@openfeature/open-telemetry-hooks');

const resource = resourceFromAttributes({ 'service.name': 'checkout' });
const spans = new InMemorySpanExporter();
const records = new InMemoryLogRecordExporter();
new NodeTracerProvider({ resource, spanProcessors: [new SimpleSpanProcessor(spans)] }).register();
logs.setGlobalLoggerProvider(new LoggerProvider({ resource, processors: [new SimpleLogRecordProcessor(records)] }));
const tracer = trace.getTracer('shop');

const flag = (name) => ({ variants: { on: true, off: false }, defaultVariant: 'off', disabled: false, contextEvaluator: (context) => context[name] });
const json = (bytes) => JSON.parse(Buffer.from(bytes).toString());

async function serve(client, context) {
  await tracer.startActiveSpan('POST /checkout', { kind: SpanKind.SERVER }, async (request) => {
    await client.getBooleanValue('dark-mode', false, context);
    await client.getBooleanValue('free-returns', false, context);
    await tracer.startActiveSpan('price', async (price) => {
      if (await client.getBooleanValue('new-pricing', false, context)) request.setStatus({ code: SpanStatusCode.ERROR, message: 'no price' });
      price.end();
    });
    request.end();
  });
}

async function main() {
  await OpenFeature.setProviderAndWait(new InMemoryProvider({ 'new-pricing': flag('pricing'), 'dark-mode': flag('dark'), 'free-returns': flag('returns') }));
  OpenFeature.addHooks(new hooks[process.argv[2]]());
  for (const pricing of ['off', 'on']) {
    for (const dark of ['off', 'on']) {
      await serve(OpenFeature.getClient(), { targetingKey: `person-${pricing}`, pricing, dark, returns: 'on' });
      await new Promise((done) => setTimeout(done, 10));
      const traces = json(JsonTraceSerializer.serializeRequest(spans.getFinishedSpans()));
      console.log(JSON.stringify({ pricing, dark, traces, logs: json(JsonLogsSerializer.serializeRequest(records.getFinishedLogRecords())) }));
      spans.reset();
      records.reset();
    }
  }
}
main();
