// Asks one question that needs two tool calls through a framework, and prints its spans as OTLP JSON.
// The arguments are a key of frameworks, and the API of the model: openai, responses, anthropic or gemini.
import { trace } from '@opentelemetry/api';
import { JsonTraceSerializer } from '@opentelemetry/otlp-transformer';
import { resourceFromAttributes } from '@opentelemetry/resources';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { z } from 'zod';
import { start } from './model.js';

const [name, api] = process.argv.slice(2);
const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ resource: resourceFromAttributes({ 'service.name': 'travel-agent' }), spanProcessors: [new SimpleSpanProcessor(exporter)] });
provider.register();

const server = await start();
const connection = { baseURL: `http://127.0.0.1:${server.address().port}/v1`, apiKey: 'none' };
const modelId = { anthropic: 'claude-haiku-4-5', gemini: 'gemini-2.5-flash' }[api] ?? 'gpt-4o-mini';
const system = 'You help travellers.', prompt = 'How is the weather in Oslo and Rome?';
const schema = z.object({ city: z.string() });
const weather = async ({ city }) => (city === 'Oslo' ? { celsius: 4, sky: 'rain' } : { celsius: 19, sky: 'sun' });

async function vercel(version) {
  const ai = await import(`ai${version}`);
  if (version >= 7) ai.registerTelemetry(new (await import('@ai-sdk/otel')).OpenTelemetry());
  const client = await import(`${api === 'openai' ? 'oai' : 'ant'}${version - 3}`);
  const request = { system, prompt, tools: { get_weather: { inputSchema: schema, execute: weather } }, stopWhen: ai.stepCountIs(2), experimental_telemetry: { isEnabled: true, metadata: { userId: 'user-7', sessionId: 'trip-1' } } };
  if (api === 'anthropic') return ai.generateText({ ...request, model: client.createAnthropic(connection)(modelId) });
  const openai = client.createOpenAI(connection);
  await ai.streamText({ ...request, model: openai.chat(modelId) }).consumeStream();
  return ai.embed({ model: openai.embedding('text-embedding-3-small'), value: 'packing list', experimental_telemetry: { isEnabled: true } });
}

async function openllmetry() {
  const openai = await import('openai');
  new (await import('@traceloop/instrumentation-openai')).OpenAIInstrumentation().manuallyInstrument(openai.OpenAI);
  const client = new openai.OpenAI(connection);
  const messages = [{ role: 'system', content: system }, { role: 'user', content: prompt }];
  const { message } = (await client.chat.completions.create({ model: modelId, messages })).choices[0];
  messages.push(message);
  for (const call of message.tool_calls) messages.push({ role: 'tool', tool_call_id: call.id, content: JSON.stringify(await weather(JSON.parse(call.function.arguments))) });
  await client.chat.completions.create({ model: modelId, messages });
}

async function strands() {
  const { Agent, tool } = await import('@strands-agents/sdk');
  const { OpenAIModel } = await import('@strands-agents/sdk/models/openai');
  const model = new OpenAIModel({ api: 'chat', modelId, apiKey: 'none', clientConfig: connection });
  await new Agent({ model, systemPrompt: system, printer: false, tools: [tool({ name: 'get_weather', description: 'The weather', inputSchema: schema, callback: weather })] }).invoke(prompt);
}

async function langchain(Instrumentation, wrap) {
  new Instrumentation().manuallyInstrument(wrap(await import('@langchain/core/callbacks/manager')));
  const { ChatOpenAI } = await import('@langchain/openai');
  const tool = (await import('@langchain/core/tools')).tool(weather, { name: 'get_weather', schema });
  const model = new ChatOpenAI({ model: modelId, apiKey: 'none', configuration: connection }).bindTools([tool]);
  await (await import('@langchain/core/runnables')).RunnableLambda.from(async (question, config) => {
    const messages = [['system', system], ['human', question]];
    messages.push(await model.invoke(messages, config));
    for (const call of messages[2].tool_calls) messages.push(await tool.invoke(call, config));
    return (await model.invoke(messages, config)).content;
  }).invoke(prompt);
}

async function openaiAgents() {
  const agents = await import('@openai/agents');
  agents.setTraceProcessors([]); // the default one sends traces to OpenAI
  new (await import('@arizeai/openinference-instrumentation-openai-agents')).OpenAIAgentsInstrumentation().manuallyInstrument(agents);
  const modelProvider = new agents.OpenAIProvider({ ...connection, useResponses: api === 'responses' });
  const tools = [agents.tool({ name: 'get_weather', description: 'The weather', parameters: schema, execute: weather })];
  await new agents.Runner({ modelProvider }).run(new agents.Agent({ name: 'travel', model: modelId, instructions: system, tools }), prompt);
}

async function adk() {
  process.env.GOOGLE_GEMINI_BASE_URL = connection.baseURL;
  const { FunctionTool, Gemini, InMemoryRunner, LlmAgent, setLogger } = await import('@google/adk');
  setLogger(null); // it writes to standard output
  const tools = [new FunctionTool({ name: 'get_weather', description: 'The weather', parameters: schema, execute: weather })];
  const agent = new LlmAgent({ name: 'travel', model: new Gemini({ model: modelId, apiKey: 'none' }), instruction: system, tools });
  const runner = new InMemoryRunner({ agent, appName: 'app' });
  const session = { userId: 'user-7', sessionId: 'trip-1' };
  await runner.sessionService.createSession({ appName: 'app', ...session });
  for await (const event of runner.runAsync({ ...session, newMessage: { role: 'user', parts: [{ text: prompt }] } })) void event;
}

const frameworks = {
  vercel5: () => vercel(5), vercel6: () => vercel(6), vercel7: () => vercel(7), openllmetry, strands, adk, agents: openaiAgents,
  'langchain-openinference': async () => langchain((await import('@arizeai/openinference-instrumentation-langchain')).LangChainInstrumentation, (m) => m),
  'langchain-openllmetry': async () => langchain((await import('@traceloop/instrumentation-langchain')).LangChainInstrumentation, (callbackManagerModule) => ({ callbackManagerModule })),
};
await trace.getTracer('app').startActiveSpan('ask', (span) => frameworks[name]().finally(() => span.end()));
await new Promise((done) => setTimeout(done, 200)); // the spans of streams end asynchronously
console.log(Buffer.from(JsonTraceSerializer.serializeRequest(exporter.getFinishedSpans())).toString());
server.closeAllConnections();
server.close();
