import { useState } from 'preact/hooks';
import { href, navigate } from './router';
import { Icon } from '../components/icon';
import { parseTraceID } from '../model/ids';

export function PasteBox() {
  const [text, setText] = useState('');
  const [wrong, setWrong] = useState(false);
  const submit = (e: Event) => {
    e.preventDefault();
    const id = parseTraceID(text);
    setWrong(!id);
    if (!id) return;
    setText('');
    navigate(href('/trace/' + id));
  };
  return (
    <form class="open-trace" role="search" aria-label="Open a trace" onSubmit={submit}>
      <Icon name="search" />
      <input type="text" value={text} placeholder="Open trace by ID" aria-label="Trace ID" spellcheck={false} autocomplete="off"
        aria-invalid={wrong || undefined} aria-describedby={wrong ? 'open-trace-said' : undefined}
        onInput={(e) => { setText(e.currentTarget.value); setWrong(false); }} />
      {wrong && <p class="open-trace-said" id="open-trace-said" role="alert">A trace ID has 1 to 32 hexadecimal digits.</p>}
    </form>
  );
}
