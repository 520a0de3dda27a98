import { useState } from 'preact/hooks';
import type { ChatMessage, Part } from '../../api/llm';
import { formatSize } from '../../model/bytes';
import { layOut } from '../../model/layout';
import { SpanLink } from './span-link';

// Messages are untrusted. They are only ever text nodes: no markup, no links and no images.

/** A longer text shows only its beginning until the user asks for the rest. */
const shortCharacters = 1500;
const shortLines = 20;

function Text({ text, code }: { text: string; code?: boolean }) {
  const [all, setAll] = useState(false);
  const whole = (code && text.length > 80 && layOut('', text)?.pieces.map((p) => p.text).join('')) || text;
  const short = whole.slice(0, shortCharacters).split('\n', shortLines).join('\n');
  const long = short.length < whole.length;
  return (
    <>
      <p class={code ? 'chat-text mono' : 'chat-text'} dir="auto">{long && !all ? `${short}…` : whole}</p>
      {long && <button type="button" class="text-link" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Show less' : 'Show all'}</button>}
    </>
  );
}

/** A tool call or its result. errors has the errors of failed spans, by their IDs. */
export function ToolCall({ part: p, errors }: { part: Part; errors: ReadonlyMap<string, string> }) {
  const error = p.span && errors.get(p.span);
  return (
    <div class="chat-tool">
      <p class="chat-tool-head">
        <span>{p.type === 'tool_call' ? 'Tool call' : 'Tool result'} <strong><bdi>{p.name}</bdi></strong></span>
        {error && <bdi class="bad">{error}</bdi>}
        {p.trace && p.span && <SpanLink trace={p.trace} span={p.span} of={p.name ?? 'the tool'} />}
      </p>
      {(p.arguments || p.result) && (
        <dl>
          {p.arguments && <><dt>Arguments</dt><dd><Text text={p.arguments} code /></dd></>}
          {p.result && <><dt>Result</dt><dd><Text text={p.result} code /></dd></>}
        </dl>
      )}
      <Omitted of={p} />
    </div>
  );
}

function Omitted({ of }: { of: Part }) {
  return of.omitted ? <p class="quiet">{formatSize(of.omitted)} more are in the span's details.</p> : null;
}

function PartView({ part: p, errors }: { part: Part; errors: ReadonlyMap<string, string> }) {
  if (p.type === 'tool_call' || p.type === 'tool_result') return <ToolCall part={p} errors={errors} />;
  const note = { text: '', reasoning: 'Reasoning', media: `Attachment (${p.name}), not loaded`, other: p.name || 'Other content' }[p.type];
  return (
    <div class={note ? 'chat-aside' : undefined}>
      {note && <p class="chat-note">{note}</p>}
      {p.text && <Text text={p.text} code={p.type === 'media' || p.type === 'other'} />}
      <Omitted of={p} />
    </div>
  );
}

const styledRoles = ['system', 'user', 'assistant'];

export function MessageView({ message: m, errors }: { message: ChatMessage; errors: ReadonlyMap<string, string> }) {
  return (
    <div class={`chat-message ${styledRoles.includes(m.role) ? `by-${m.role}` : ''}`}>
      <bdi class="chat-role">{m.role}</bdi>
      <div class="chat-parts">{m.parts.map((p, i) => <PartView key={i} part={p} errors={errors} />)}</div>
    </div>
  );
}
