import { useMemo, useState } from 'preact/hooks';
import type { ChatMessage, Step, Transcript } from '../../api/llm';
import { href } from '../../state/router';
import { clockTime, formatSeconds } from '../../model/figures';
import { groupDigits, plural } from '../../model/format';
import { costWords, tokenDetails, tokenWords } from '../../model/llm';
import '../../styles/conversation.css';
import { Banner } from '../banner';
import { CostGaps } from '../usage-facts';
import { MessageView, ToolCall } from './messages';
import { OpenSpan, SpanLink } from './span-link';

/** How many steps are rendered at first, and with each click. */
const batch = 100;

interface Props {
  transcript: Transcript;
  /** On the trace page it opens a span's details. Without it, each trace gets a heading that links to it. */
  onSpan?: (span: string) => void;
}

/** What the steps of a transcript refer to. */
interface Lookup {
  messages: ReadonlyMap<number, ChatMessage>;
  errors: ReadonlyMap<string, string>;
  currency: string;
}

/** The steps of a trace or a conversation, with their messages. */
export function Conversation({ transcript, onSpan }: Props) {
  const [shown, setShown] = useState(batch);
  const { steps, lookup } = useMemo(() => ({
    steps: transcript.steps.filter((s) => !s.requestedIn), // a message shows those
    lookup: {
      messages: new Map(transcript.steps.flatMap((s) => [...s.input ?? [], ...s.output ?? []]).map((m) => [m.n, m])),
      errors: new Map(transcript.steps.flatMap((s) => (s.error ? [[s.span, s.error] as const] : []))),
      currency: transcript.currency,
    },
  }), [transcript]);
  const silent = steps.some((s) => s.kind === 'chat') && !steps.some((s) => s.output || s.input?.some((m) => m.role !== 'system'));
  return (
    <OpenSpan.Provider value={onSpan}>
      <div class="chat">
        {transcript.cut && <Banner>{transcript.cut.join(' ')}</Banner>}
        <CostGaps of={transcript} />
        {silent && <p class="quiet">These spans have no messages. Many instrumentations record them only on request, and some send them as logs instead.</p>}
        {steps.slice(0, shown).map((s, i) => (
          <div key={`${s.trace} ${i}`}>
            {!onSpan && s.trace !== steps[i - 1]?.trace && (
              <h2 class="chat-trace">{clockTime(s.start, true)} <a href={href(`/trace/${s.trace}`)}>Trace {s.trace.slice(0, 8)}</a></h2>
            )}
            <StepView step={s} lookup={lookup} />
          </div>
        ))}
        {steps.length > shown && <button type="button" class="button" onClick={() => setShown(shown + batch)}>Show more of {groupDigits(steps.length)} steps</button>}
      </div>
    </OpenSpan.Provider>
  );
}

function StepView({ step: s, lookup }: { step: Step; lookup: Lookup }) {
  if (s.tool) return <ToolCall part={s.tool} errors={lookup.errors} />;
  const isCall = s.kind === 'chat' || s.kind === 'embedding';
  const title = (isCall && (s.responseModel || s.model)) || s.name;
  const messages = [...s.input ?? [], ...s.output ?? []];
  const used = s.usage && s.usage.tokens.input + s.usage.tokens.output > 0 ? s.usage : undefined;
  const details = used && tokenDetails(used.tokens);
  return (
    <div class={isCall || messages.length > 0 ? 'chat-step' : 'chat-step bare'}>
      <p class="chat-head">
        <strong><bdi>{title}</bdi></strong>
        <bdi>{s.service}</bdi>
        <span>{formatSeconds(s.duration)}</span>
        {used && <span>{tokenWords(used.tokens)}{details && ` (including ${details})`}</span>}
        {used && <span>{costWords(used, lookup.currency)}</span>}
        {s.usage?.callsWithoutUsage && <span>token counts are missing</span>}
        {s.usage?.callsWithZeroTokens && <span>reports 0 tokens</span>}
        {s.repeats && <span>{used ? 'in addition to its calls' : 'tokens are counted in its calls'}</span>}
        {s.error && <bdi class="bad">{s.error}</bdi>}
        <SpanLink trace={s.trace} span={s.span} of={title} />
      </p>
      {s.history && <History numbers={s.history} lookup={lookup} />}
      {messages.map((m) => <MessageView key={m.n} message={m} errors={lookup.errors} />)}
    </div>
  );
}

/** The messages that a call was sent again. They are rendered only while expanded. */
function History({ numbers, lookup }: { numbers: number[]; lookup: Lookup }) {
  const [open, setOpen] = useState(false);
  return (
    <details class="chat-history" onToggle={(e) => setOpen(e.currentTarget.open)}>
      <summary>{plural(numbers.length, 'earlier message')}, sent again</summary>
      {open && numbers.map((n) => <MessageView key={n} message={lookup.messages.get(n)!} errors={lookup.errors} />)}
    </details>
  );
}
