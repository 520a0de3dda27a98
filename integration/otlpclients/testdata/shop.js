// Handles one request, in which it asks a language model and logs with pino, and prints the trace ID. The SDK and
// OpenAI's client take their addresses from the environment.
const { NodeSDK } = require("@opentelemetry/sdk-node");
const { OpenAIInstrumentation } = require("@opentelemetry/instrumentation-openai");
const { PinoInstrumentation } = require("@opentelemetry/instrumentation-pino");
const { trace, SpanKind, SpanStatusCode } = require("@opentelemetry/api");

const sdk = new NodeSDK({
  instrumentations: [new OpenAIInstrumentation({ captureContent: "span_only" }), new PinoInstrumentation()],
});
sdk.start();

// The instrumentations patch only what is loaded after them.
const { OpenAI } = require("openai");
const log = require("pino")(process.stderr);

async function checkout(span) {
  log.info("chatter");
  log.warn({ item: "kettle" }, "stock is low");
  await new OpenAI().chat.completions.create({
    model: "small-chat",
    messages: [{ role: "user", content: "Is the blue kettle in stock?" }],
  });
  log.error({ err: new RangeError("card declined") }, "cannot pay");
  span.setStatus({ code: SpanStatusCode.ERROR });
  span.end();
  console.log(span.spanContext().traceId);
}

log.warn("outside any trace");
trace
  .getTracer("shop")
  .startActiveSpan("checkout", { kind: SpanKind.SERVER }, checkout)
  .then(() => sdk.shutdown());
