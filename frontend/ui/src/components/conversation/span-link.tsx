import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { href } from '../../state/router';

/** Opens a span's details without leaving the page. Only the trace page has it. */
export const OpenSpan = createContext<((span: string) => void) | undefined>(undefined);

export function SpanLink({ trace, span, of }: { trace: string; span: string; of: string }) {
  const open = useContext(OpenSpan);
  const click = (e: MouseEvent): void => {
    if (!open || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey) return;
    e.preventDefault();
    open(span);
  };
  return <a class="chat-span" href={href(`/trace/${trace}`, { span })} aria-label={`Span of ${of}`} onClick={click}>Span</a>;
}
