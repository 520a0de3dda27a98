import { useEffect, useMemo } from 'preact/hooks';
import { getTraceTranscript, type Transcript } from '../../api/llm';
import { useAnswer, type Loaded } from '../../api/use-answer';
import { hasModels } from '../../components/has-models';
import { rangeHref } from '../../state/range';
import { Answered } from '../../components/answered';
import { tokenWords } from '../../model/llm';
import { fixedRange } from '../../model/time-range';
import type { Trace } from '../../model/trace';
import { LazyTab } from '../../components/lazy-tab';
import type { Source } from './source';

/** What the server says about the language models in a trace. */
export interface Models {
  /** Whether the trace gets a Conversation tab. */
  present: boolean;
  loaded: Loaded<Transcript | null> & { again: () => void };
  /** Set if it has loaded and has steps. */
  transcript?: Transcript;
  /** The model and the tokens of each call, by span ID. */
  notes?: ReadonlyMap<string, string>;
}

export function useModels(source: Source, t: Trace): Models {
  const likely = Boolean(source.models);
  const loaded = useAnswer<Transcript | null>(likely ? `${source.id} ${t.count}` : '', async (signal) => (likely ? getTraceTranscript(source.id, signal) : { value: null, incomplete: null }));
  const transcript = loaded.state === 'loaded' && loaded.answer.value?.steps.length ? loaded.answer.value : undefined;
  const notes = useMemo(() => transcript && new Map(transcript.steps.map(({ span, model, usage }) => {
    const tokens = usage && usage.tokens.input + usage.tokens.output > 0 && tokenWords(usage.tokens);
    return [span, [model, tokens].filter(Boolean).join(' · ')];
  })), [transcript]);
  useEffect(() => { if (transcript) hasModels.set(true); }, [transcript]);
  return { present: likely && (loaded.state !== 'loaded' || Boolean(transcript)), loaded, transcript, notes };
}

const conversation = () => import('../../components/conversation');

/** The Conversation tab. Most traces have none, so its code is loaded when it is opened. */
export function ConversationView({ models, t, onSpan }: { models: Models; t: Trace; onSpan: (i: number) => void }) {
  const open = (id: string): void => {
    const i = t.spans.findIndex((s) => s.spanId === id);
    if (i >= 0) onSpan(i);
  };
  const start = Number(t.start / 1_000_000n);
  const hour = fixedRange(start - 1_800_000, start + 1_800_000);
  return (
    <div class="chat-frame">
      <Answered of={models.loaded} what="the conversation">
        {(transcript) => transcript && (
          <>
            {transcript.conversations && (
              <p class="chat-links">
                {transcript.conversations.map((id) => <a key={id} href={rangeHref('/models', { conversation: id }, hour)}>Whole conversation <bdi>{id}</bdi></a>)}
              </p>
            )}
            <LazyTab load={conversation}>{(code) => <code.Conversation transcript={transcript} onSpan={open} />}</LazyTab>
          </>
        )}
      </Answered>
    </div>
  );
}
