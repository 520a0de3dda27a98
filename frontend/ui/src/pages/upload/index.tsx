import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { announce } from '../../state/announce';
import { currentLocation, href, navigate, useLocation } from '../../state/router';
import { useStore } from '../../state/store';
import { Icon } from '../../components/icon';
import { Loading } from '../../components/message';
import { useTitle } from '../../components/use-title';
import type { FileTrace, Read } from '../../model/files';
import { maxBytes } from '../../model/files/limit';
import { formatSize } from '../../model/bytes';
import { plural } from '../../model/format';
import { withOutcomes } from '../../model/files/outcomes';
import type { OTLPTraces } from '../../model/otlp';
import type { Source } from '../trace/source';
import { TraceView } from '../trace/trace-view';
import { opened, openFiles } from './opened';
import { TraceList } from './trace-list';

/** The upload page. The browser reads the files, and sends nothing to the server. */
export default function UploadPage() {
  const state = useStore(opened);
  const read = state === 'reading' ? null : state;
  const wanted = useLocation().query.get('trace');
  const source = useMemo(() => read && sourceOf(read.traces, wanted), [read, wanted]);
  const over = useDrop(open);
  if (source) return <TraceView key={source.id} source={source} />;
  return <Chooser read={read} reading={state === 'reading'} wanted={wanted} over={over} />;
}

/** Opens a trace immediately if it is the only one, or if the URL names it. In that case it restores the URL's view
 * state. */
function open(files: File[]): void {
  if (files.length === 0) return;
  openFiles(files, ({ traces, problems }) => {
    announce(`${plural(traces.length, 'trace')} read`);
    const { path, query } = currentLocation();
    if (path !== '/upload' || traces.length === 0 || traces.some((t) => t.id === query.get('trace'))) return;
    if (traces.length === 1 && problems.length === 0) navigate(href('/upload', { trace: traces[0].id }));
    else if (query.has('trace')) navigate(href('/upload'));
  });
}

function sourceOf(all: FileTrace[], id: string | null): Source | null {
  const trace = all.find((t) => t.id === id);
  if (!trace) return null;
  const linking = all.flatMap((t) => {
    const links = t.links.filter((l) => l.trace === id);
    return links.length > 0 ? [{ ...t, span: links[0].from, targets: links.map((l) => l.span) }] : [];
  });
  return { id: trace.id, text: trace.text, traces: withOutcomes(JSON.parse(trace.text) as OTLPTraces), file: { traces: all.map((t) => ({ ...t, targets: [] })), linking } };
}

/** Accepts files dropped anywhere on the page. Returns whether files are being dragged over it. */
function useDrop(take: (files: File[]) => void): boolean {
  const [over, setOver] = useState(false);
  useEffect(() => {
    const drag = (e: DragEvent): void => {
      if (!e.dataTransfer?.types.includes('Files')) return;
      e.preventDefault();
      setOver(e.type === 'dragover');
      if (e.type === 'drop') take([...e.dataTransfer.files]);
    };
    const events = ['dragover', 'dragleave', 'drop'] as const;
    for (const name of events) addEventListener(name, drag);
    return () => events.forEach((name) => removeEventListener(name, drag));
  }, []);
  return over;
}

function Chooser({ read, reading, wanted, over }: { read: Read | null; reading: boolean; wanted: string | null; over: boolean }) {
  useTitle('Open a file');
  const input = useRef<HTMLInputElement>(null);
  const chosen = (): void => {
    open([...(input.current!.files ?? [])]);
    input.current!.value = ''; // so that the same file can be chosen again
  };
  const some = read !== null && read.traces.length > 0;
  return (
    <div class="page upload">
      <div class="page-head"><h1>Open traces from a file</h1></div>
      {wanted && !reading && (
        <p class="callout"><Icon name="info" /><span>This URL refers to trace <code>{wanted}</code> from a file. Files are not stored, so choose the file again to restore the view.</span></p>
      )}
      <div class={`drop${over ? ' over' : ''}${some ? ' small' : ''}`}>
        <button type="button" class="button primary" onClick={() => input.current!.click()}>Choose files</button>
        <input ref={input} type="file" multiple hidden onChange={chosen} />
        <p>or drop them here: OTLP, Jaeger or Zipkin JSON, also as JSON Lines or gzipped, up to {formatSize(maxBytes)}.</p>
        <p>They are read in this browser. Nothing is sent or stored.</p>
        {reading && <Loading what="the files" />}
      </div>
      {read?.problems.map((text, k) => <div key={k} class="failed" role="alert"><Icon name="error" /><p>{text}</p></div>)}
      {some && <TraceList traces={read.traces} />}
    </div>
  );
}
