// A stand-in for the APIs of OpenAI, Anthropic and Google on 127.0.0.1, with fixed answers and token counts.
const http = require('node:http');

const model = 'gpt-4o-mini-2024-07-18';
const weather = (id, city) => ({ id, type: 'function', function: { name: 'get_weather', arguments: JSON.stringify({ city }) } });
const usage = (input, cached, output, reasoning) => ({
  prompt_tokens: input, completion_tokens: output, total_tokens: input + output,
  prompt_tokens_details: { cached_tokens: cached }, completion_tokens_details: { reasoning_tokens: reasoning },
});

function chat({ messages }) {
  if (messages.at(-1).role === 'tool') return [{ content: 'Oslo has 4 °C and rain. Rome has 19 °C and sun.' }, usage(200, 64, 30, 10)];
  if (messages.length === 2) return [{ content: null, tool_calls: [weather('call_1', 'Oslo'), weather('call_2', 'Rome')] }, usage(100, 0, 40, 0)];
  return [{ content: 'Take an umbrella to Oslo.' }, usage(300, 128, 8, 0)];
}

// The same two answers from Anthropic's API, which counts cached tokens beside the input tokens.
function anthropic({ model, messages }) {
  const use = (id, city) => ({ type: 'tool_use', id, name: 'get_weather', input: { city } });
  const head = { id: `msg_${messages.length}`, type: 'message', role: 'assistant', model };
  if (messages.length === 1) {
    const usage = { input_tokens: 60, cache_read_input_tokens: 0, cache_creation_input_tokens: 40, output_tokens: 40 };
    return { ...head, content: [use('call_1', 'Oslo'), use('call_2', 'Rome')], stop_reason: 'tool_use', usage };
  }
  const usage = { input_tokens: 160, cache_read_input_tokens: 40, cache_creation_input_tokens: 0, output_tokens: 30 };
  return { ...head, content: [{ type: 'text', text: 'Oslo has 4 °C and rain. Rome has 19 °C and sun.' }], stop_reason: 'end_turn', usage };
}

// The same two answers from Gemini's API, which counts thoughts beside the output.
function gemini({ contents }) {
  const reply = (parts, usageMetadata) => ({ candidates: [{ content: { role: 'model', parts }, finishReason: 'STOP' }], usageMetadata });
  const call = (id, city) => ({ functionCall: { id, name: 'get_weather', args: { city } } });
  if (contents.length === 1) return reply([call('call_1', 'Oslo'), call('call_2', 'Rome')], { promptTokenCount: 100, candidatesTokenCount: 40, totalTokenCount: 140 });
  const usage = { promptTokenCount: 200, cachedContentTokenCount: 64, candidatesTokenCount: 20, thoughtsTokenCount: 10, totalTokenCount: 230 };
  return reply([{ text: 'Oslo has 4 °C and rain. Rome has 19 °C and sun.' }], usage);
}

// OpenAI's Responses API gives the same two answers to a request with tools, and a title to any other.
function responses({ input, instructions, tools }) {
  const reply = (output, input_tokens, cached_tokens, output_tokens, reasoning_tokens) => ({
    id: 'resp_1', object: 'response', status: 'completed', model, output, ...(tools && { instructions }),
    usage: { input_tokens, output_tokens, total_tokens: input_tokens + output_tokens, input_tokens_details: { cached_tokens }, output_tokens_details: { reasoning_tokens } },
  });
  const say = (text) => [{ type: 'message', id: 'msg_1', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text, annotations: [] }] }];
  const call = (call_id, city) => ({ type: 'function_call', id: `fc_${call_id}`, call_id, status: 'completed', ...weather(call_id, city).function });
  if (!tools) return reply(say('Weather in two cities'), 50, 0, 6, 0);
  if (input.length === 1) return reply([call('call_1', 'Oslo'), call('call_2', 'Rome')], 100, 0, 40, 0);
  return reply(say('Oslo has 4 °C and rain. Rome has 19 °C and sun.'), 200, 64, 30, 10);
}

function answer(path, request, res) {
  const json = (status, value) => res.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(value));
  if (request.model === 'gpt-busy') return json(429, { error: { message: 'Rate limit reached', type: 'requests', code: 'rate_limit_exceeded' } });
  if (path.endsWith('/embeddings')) {
    return json(200, { object: 'list', model: request.model, data: [{ object: 'embedding', index: 0, embedding: [0.25, 0.5] }], usage: { prompt_tokens: 5, total_tokens: 5 } });
  }
  if (path.endsWith('/messages')) return json(200, anthropic(request));
  if (path.endsWith('/responses')) return json(200, responses(request));
  if (path.endsWith(':generateContent')) return json(200, gemini(request));
  const [message, used] = chat(request);
  const head = { id: `chatcmpl-${request.messages.length}`, created: 1, model };
  const finish_reason = message.tool_calls ? 'tool_calls' : 'stop';
  if (!request.stream) return json(200, { ...head, object: 'chat.completion', choices: [{ index: 0, message: { role: 'assistant', ...message }, finish_reason }], usage: used });
  res.writeHead(200, { 'content-type': 'text/event-stream' });
  const send = (more) => res.write(`data: ${JSON.stringify({ ...head, object: 'chat.completion.chunk', ...more })}\n\n`);
  message.tool_calls?.forEach((call, index) => send({ choices: [{ index: 0, delta: { role: 'assistant', tool_calls: [{ index, ...call }] } }] }));
  for (const content of message.content?.split(/(?= )/) ?? []) send({ choices: [{ index: 0, delta: { role: 'assistant', content } }] });
  send({ choices: [{ index: 0, delta: {}, finish_reason }] });
  send({ choices: [], usage: used });
  res.end('data: [DONE]\n\n');
}

exports.start = () => new Promise((resolve) => {
  const server = http.createServer(async (req, res) => {
    let body = '';
    for await (const chunk of req) body += chunk;
    answer(req.url, JSON.parse(body), res);
  });
  server.listen(Number(process.env.PORT ?? 0), '127.0.0.1', () => resolve(server));
});
