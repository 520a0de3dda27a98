import { useEffect } from 'preact/hooks';
import { getTrace } from '../../api/trace';
import { APIError } from '../../api/http';
import { useAnswer } from '../../api/use-answer';
import { incompleteText } from '../../api/completeness';
import { href, navigate, type PageProps } from '../../state/router';
import { IncompleteBanner } from '../../components/banner';
import { Loading, Message } from '../../components/message';
import { useTitle } from '../../components/use-title';
import { parseTraceID } from '../../model/ids';
import { TraceView } from './trace-view';

export default function TracePage({ params }: PageProps) {
  // Jaeger's comparison URL, in which either side may be empty.
  const pair = params.id.includes('...') ? params.id.split('...', 2).flatMap((text) => parseTraceID(text) ?? []) : [];
  useEffect(() => {
    if (pair.length > 0) navigate(href('/compare', { a: pair[0], ...(pair[1] && { b: pair[1] }) }), { replace: true });
  }, [params.id]);
  if (pair.length > 0) return null;

  const id = parseTraceID(params.id);
  if (!id) {
    return (
      <Message title="This is not a trace ID">
        <p>A trace ID has 1 to 32 hexadecimal digits.</p>
        <p class="actions"><a class="button" href={href('/search')}>Search for traces</a></p>
      </Message>
    );
  }
  return <KnownTrace key={id} id={id} />;
}

function KnownTrace({ id }: { id: string }) {
  const loaded = useAnswer(id, (signal) => getTrace(id, signal));
  useTitle(`Trace ${id.slice(0, 8)}`);

  if (loaded.state === 'loading') return <Loading what="trace" />;
  if (loaded.state === 'failed') return <Failed id={id} error={loaded.error} again={loaded.again} />;
  const { value } = loaded.answer;
  if (!value.traces.resourceSpans?.some((r) => r.scopeSpans?.some((s) => s.spans?.length))) return <Failed id={id} error={new APIError(404, '')} again={loaded.again} />;
  return (
    <>
      <IncompleteBanner of={loaded.answer.incomplete} onRetry={loaded.again} />
      <TraceView source={{ id, ...value }} />
    </>
  );
}

function Failed({ id, error, again }: { id: string; error: APIError; again: () => void }) {
  const actions = (
    <p class="actions">
      <button type="button" class="button primary" onClick={again}>Try again</button>
      <a class="button" href={href('/search')}>Search for traces</a>
      <a class="button" href={href('/upload')}>Open a file</a>
    </p>
  );
  if (error.status === 404) {
    return (
      <Message title="No spans of this trace are stored">
        <p class="mono">{id}</p>
        <p>It was deleted, is past retention, or was not sampled. If it was sent only seconds ago, try again.</p>
        {actions}
      </Message>
    );
  }
  if (error.incomplete) {
    return (
      <Message title="The trace was not found, but some data could not be read" tone="error">
        <p>{incompleteText(error.incomplete)} It may exist.</p>
        {actions}
      </Message>
    );
  }
  return (
    <Message title="The trace cannot be read" tone="error">
      <p>{error.message}</p>
      {actions}
    </Message>
  );
}
