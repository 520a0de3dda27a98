// A small agent that uses OpenAI's client under real instrumentations, and prints its spans as OTLP JSON.
// The instrumentations make the spans of model calls. The agent makes its own span and those of tools.
//
//   opentelemetry         OpenTelemetry's instrumentation, which sends messages as log records
//   opentelemetry-events  the same, with the log records copied to span events
//   openinference         OpenInference's instrumentation
const { metrics, trace } = require('@opentelemetry/api');
const { logs } = require('@opentelemetry/api-logs');
const { JsonTraceSerializer } = require('@opentelemetry/otlp-transformer');
const { resourceFromAttributes } = require('@opentelemetry/resources');
const { LoggerProvider } = require('@opentelemetry/sdk-logs');
const { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } = require('@opentelemetry/sdk-trace-node');

const mode = process.argv[2];
const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ resource: resourceFromAttributes({ 'service.name': 'travel-agent' }), spanProcessors: [new SimpleSpanProcessor(exporter)] });
provider.register();

const logsToSpanEvents = {
  onEmit(record, context) {
    const fields = Object.entries({ ...record.attributes, ...record.body }).map(([key, v]) => [key, typeof v === 'object' ? JSON.stringify(v) : v]);
    trace.getSpan(context)?.addEvent(record.eventName ?? record.attributes['event.name'] ?? 'log', Object.fromEntries(fields));
  },
  forceFlush: async () => {},
  shutdown: async () => {},
};
if (mode === 'opentelemetry-events') logs.setGlobalLoggerProvider(new LoggerProvider({ processors: [logsToSpanEvents] }));
if (mode !== 'openinference') {
  // It records metrics too, so it needs a meter, if only one that does nothing.
  new (require('@opentelemetry/instrumentation-openai').OpenAIInstrumentation)({ captureMessageContent: true }).setMeterProvider(metrics.getMeterProvider());
}
const openai = require('openai');
if (mode === 'openinference') new (require('@arizeai/openinference-instrumentation-openai').OpenAIInstrumentation)().manuallyInstrument(openai);

const inSpan = (name, attributes, run) => trace.getTracer('agent').startActiveSpan(name, { attributes }, (span) => run(span).finally(() => span.end()));

const own = mode === 'openinference' ? {
  agent: { 'openinference.span.kind': 'AGENT', 'session.id': 'trip-1', 'user.id': 'user-7' },
  totals: (input, output) => ({ 'llm.token_count.prompt': input, 'llm.token_count.completion': output }),
  tool: (call, result) => ({ 'openinference.span.kind': 'TOOL', 'tool.name': call.function.name, 'input.value': call.function.arguments, 'output.value': result }),
} : {
  agent: { 'gen_ai.operation.name': 'invoke_agent', 'gen_ai.conversation.id': 'trip-1', 'user.id': 'user-7' },
  totals: (input, output) => ({ 'gen_ai.usage.input_tokens': input, 'gen_ai.usage.output_tokens': output }),
  tool: (call, result) => ({
    'gen_ai.operation.name': 'execute_tool', 'gen_ai.tool.name': call.function.name, 'gen_ai.tool.call.id': call.id,
    'gen_ai.tool.call.arguments': call.function.arguments, 'gen_ai.tool.call.result': result,
  }),
};

async function main() {
  const server = await require('./model').start();
  const client = new openai.OpenAI({ baseURL: `http://127.0.0.1:${server.address().port}/v1`, apiKey: 'none', maxRetries: 0 });
  const model = 'gpt-4o-mini';
  const tools = [{ type: 'function', function: { name: 'get_weather', parameters: { type: 'object', properties: { city: { type: 'string' } } } } }];
  const messages = [{ role: 'system', content: 'You help travellers.' }, { role: 'user', content: 'How is the weather in Oslo and Rome?' }];

  await inSpan('invoke_agent travel', own.agent, async (span) => {
    let input = 0, output = 0;
    for (let more = true; more;) {
      const { choices: [{ message }], usage } = await client.chat.completions.create({ model, messages, tools });
      input += usage.prompt_tokens;
      output += usage.completion_tokens;
      messages.push(message);
      more = Boolean(message.tool_calls);
      for (const call of message.tool_calls ?? []) {
        const result = call.function.arguments.includes('Oslo') ? '{"celsius":4,"sky":"rain"}' : '{"celsius":19,"sky":"sun"}';
        await inSpan(`execute_tool ${call.function.name}`, own.tool(call, result), () => new Promise((done) => setTimeout(done, 5)));
        messages.push({ role: 'tool', tool_call_id: call.id, content: result });
      }
    }
    span.setAttributes(own.totals(input, output));
  });

  await inSpan('invoke_agent travel', own.agent, async () => {
    messages.push({ role: 'user', content: [{ type: 'text', text: 'What should I pack?' }, { type: 'image_url', image_url: { url: 'https://example.com/suitcase.png' } }] });
    await client.embeddings.create({ model: 'text-embedding-3-small', input: 'packing list', encoding_format: 'float' });
    await client.chat.completions.create({ model: 'gpt-busy', messages }).catch(() => {});
    for await (const chunk of await client.chat.completions.create({ model, messages, stream: true, stream_options: { include_usage: true } })) void chunk;
    await client.responses.create({ model, instructions: 'Write a title.', input: 'A chat about the weather' });
  });

  await new Promise((done) => setTimeout(done, 200)); // the spans of streams end asynchronously
  await provider.forceFlush();
  const request = JSON.parse(Buffer.from(JsonTraceSerializer.serializeRequest(exporter.getFinishedSpans())));
  // Stack traces name the directory of the recording.
  console.log(JSON.stringify(request).replaceAll(__dirname, '/app'));
  server.closeAllConnections();
  server.close();
}

main();
