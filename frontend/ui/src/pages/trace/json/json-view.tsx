import { useMemo } from 'preact/hooks';
import { getJaegerTrace } from '../../../api/trace';
import { useAnswer } from '../../../api/use-answer';
import { CopyButton } from '../../../components/copy-button';
import { download } from '../../../components/download';
import { Icon } from '../../../components/icon';
import { Loading, Message } from '../../../components/message';
import { VirtualList } from '../../../components/virtual-list';
import { formatSize } from '../../../model/bytes';
import { noteOutcomes, type Noted } from '../../../model/files/outcomes';
import { plural } from '../../../model/format';
import type { Shown } from '../address';
import type { Source } from '../source';
import { traceDocument } from './document';

type Form = Shown['form'];

/** Shows the trace's JSON, to read, copy or download. */
export function JSONView({ source: { id, text, traces, file }, form, onForm }: { source: Source; form: Form; onForm: (f: Form) => void }) {
  const noted = useMemo(() => noteOutcomes(traces), [traces]);
  return (
    <div class="json">
      {form === 'otlp' || file ? <Document id={id} form="otlp" onForm={file ? undefined : onForm} text={text} noted={noted} /> : <Jaeger id={id} onForm={onForm} noted={noted} />}
    </div>
  );
}

function Jaeger({ id, onForm, noted }: { id: string; onForm: (f: Form) => void; noted: Noted }) {
  const loaded = useAnswer(id, (signal) => getJaegerTrace(id, signal));
  if (loaded.state === 'loading') return <Loading what="the Jaeger JSON" />;
  if (loaded.state === 'failed') return <Message title="The trace cannot be loaded in this format" tone="error">{loaded.error.message}</Message>;
  return <Document id={id} form="jaeger" onForm={onForm} text={loaded.answer.value} noted={noted} />;
}

const lineHeight = 18;

function Document({ id, form, onForm, text, noted }: { id: string; form: Form; onForm?: (f: Form) => void; text: string; noted: Noted }) {
  const doc = useMemo(() => traceDocument(text, form, noted), [text, form, noted]);
  const lines = useMemo(() => doc.split('\n'), [doc]);
  const save = (): void => download(`trace-${id}.${form}.json`, 'application/json', doc);
  return (
    <>
      <div class="json-bar">
        {onForm ? (
          <div class="choice" role="group" aria-label="Format">
            <button type="button" aria-pressed={form === 'otlp'} onClick={() => onForm('otlp')}>OTLP</button>
            <button type="button" aria-pressed={form === 'jaeger'} onClick={() => onForm('jaeger')}>Jaeger</button>
          </div>
        ) : 'OTLP'}
        <span class="of">{plural(lines.length, 'line')}, {formatSize(doc.length)}</span>
        <CopyButton what="the document" text={doc} />
        <button type="button" class="button" onClick={save}><Icon name="download" />Download</button>
      </div>
      <VirtualList label="JSON of the trace" class="json-lines" count={lines.length} rowHeight={lineHeight}
        row={(i, top) => <div key={i} class="json-line" style={{ top: `${top}px` }}><Line text={lines[i]} /></div>} />
    </>
  );
}

/** Colours a line of JSON: keys, text, and other values. */
function Line({ text }: { text: string }) {
  const m = /^(\s*)("(?:[^"\\]|\\.)*")(: )?(.*)$/.exec(text);
  if (!m) return <>{text}</>;
  const [, space, first, colon, rest] = m;
  if (!colon) return <>{space}<span class="j-string">{first}</span>{rest}</>;
  const value = /^("(?:[^"\\]|\\.)*"|[\w.+-]+)(,?)$/.exec(rest);
  return (
    <>
      {space}<span class="j-key">{first}</span>{colon}
      {value ? <><span class={value[1][0] === '"' ? 'j-string' : 'j-number'}>{value[1]}</span>{value[2]}</> : rest}
    </>
  );
}
