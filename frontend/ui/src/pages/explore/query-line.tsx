import type { ComponentChildren } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Editor } from './editor/editor';
import { pieces } from './editor/pieces';
import { useShortcuts } from '../../state/keyboard';
import { tidy } from '../../model/traceql-query';
import type { QuerySyntaxError } from '../../model/traceql-tokens';

interface Props {
  /** The current query and its syntax error. */
  query: string;
  mistake: QuerySyntaxError | null;
  /** The time range from which names and values are suggested. */
  time: { from: number; to: number };
  onRun: (query: string) => void;
  /** More buttons. They get what has been typed, and can replace it. */
  children: (text: string, type: (text: string) => void) => ComponentChildren;
}

const label = 'TraceQL query';
const placeholder = 'All spans. Try { status = error }';

/** The TraceQL input. It is a plain textarea over highlighted text until the user hovers over or focuses it and the
 * editor has loaded. */
export function QueryLine({ query, mistake, time, onRun, children }: Props) {
  const [draft, setDraft] = useState({ of: query, text: query });
  const text = draft.of === query ? draft.text : query;
  const marked = text === query ? mistake : null;
  const [wanted, setWanted] = useState(false);
  const [editor, setEditor] = useState<Editor | null>(null);
  const plain = useRef<HTMLTextAreaElement>(null);
  const host = useRef<HTMLDivElement>(null);
  const composing = useRef(false);

  const type = (typed: string): void => setDraft({ of: query, text: typed });
  const run = (typed: string): void => {
    const q = tidy(typed);
    type(q);
    onRun(q);
  };
  const latest = useRef({ type, run, time });
  latest.current = { type, run, time };

  // Discard the draft when the query changes, so that the Back button does not restore it.
  useLayoutEffect(() => type(query), [query]);
  useLayoutEffect(() => editor?.show(text, marked), [editor, text, marked]);
  useEffect(() => () => editor?.destroy(), [editor]);
  useEffect(() => {
    if (!wanted) return undefined;
    let timer = 0;
    let gone = false;
    import('./editor/editor').then(({ createEditor }) => {
      // Swap in the editor in a separate task, and not during IME composition.
      const replace = (): void => {
        if (gone || !host.current) return;
        if (composing.current) timer = window.setTimeout(replace, 100);
        else {
          setEditor(createEditor(host.current, plain.current!, {
            label, placeholder, onChange: (t) => latest.current.type(t), onRun: (t) => latest.current.run(t), time: () => latest.current.time,
          }));
        }
      };
      timer = window.setTimeout(replace);
    }, () => undefined); // the plain field stays
    return () => { gone = true; clearTimeout(timer); };
  }, [wanted]);
  useShortcuts('Explore', [{ keys: ['q'], what: 'Edit the query', run: () => (editor ?? plain.current)?.focus() }]);

  const onKeyDown = (e: KeyboardEvent): void => {
    if (e.key !== 'Enter' || e.shiftKey || e.isComposing) return;
    e.preventDefault();
    run(plain.current!.value);
  };
  return (
    <div class="query-line">
      <div class="query-frame">
        <div class={`query-field ${marked ? 'wrong' : ''}`} onPointerEnter={() => setWanted(true)}>
          {!editor && (
            <div class="query-plain">
              <pre aria-hidden="true">{pieces(text, marked).map((p) => <span class={p.classes}>{text.slice(p.from, p.to)}</span>)}{text ? ' ' : <span class="quiet">{placeholder}</span>}</pre>
              <textarea ref={plain} aria-label={label} aria-invalid={marked !== null} rows={1} spellcheck={false} autocapitalize="off" autocomplete="off" value={text}
                onInput={(e) => { composing.current = e.isComposing; type(e.currentTarget.value); }} onKeyDown={onKeyDown} onFocus={() => setWanted(true)}
                onKeyUp={(e) => { composing.current = e.isComposing; }} onBlur={() => { composing.current = false; }} />
            </div>
          )}
          <div ref={host} class="query-editor" />
        </div>
        {mistake && (
          <div class="query-mistake" role="alert">
            <pre aria-hidden="true">{marked && !query.includes('\n') && <><span>{query.slice(0, marked.from)}</span>▲</>}</pre>
            <p>{mistake.message}</p>
          </div>
        )}
      </div>
      <div class="query-buttons">
        <button type="button" class="button primary" onClick={() => run(text)}>Run</button>
        {children(text, type)}
      </div>
    </div>
  );
}
