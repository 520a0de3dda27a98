import { useRef, useState } from 'preact/hooks';
import { useShortcuts } from './keyboard';
import { rangeHref } from './range';
import { navigate } from './router';
import { getServices } from '../api/catalog';
import { Icon } from '../components/icon';
import { ServiceName } from '../components/service-name';
import { destinations, type Destination } from '../model/destinations';
import '../styles/paste-box.css';

const words = { service: 'service', query: 'Explore', find: 'find in traces' };

/** The search box in the top bar. It accepts any ID, a service name or TraceQL. It follows the ARIA combobox
 * pattern: Enter opens the highlighted suggestion. */
export function PasteBox() {
  const [text, setText] = useState('');
  const [open, setOpen] = useState(false);
  const [active, setActive] = useState(0);
  const [services, setServices] = useState<string[]>([]);
  const input = useRef<HTMLInputElement>(null);
  useShortcuts('Search box', [{ keys: ['g i'], what: 'Paste an ID, or find a service', run: () => input.current?.focus() }]);

  const list = destinations(text, services);
  const shown = open && list.length > 0;
  const at = Math.min(active, list.length - 1);
  const go = (to: Destination | undefined) => {
    if (!to) return;
    setText('');
    input.current?.blur(); // so that the next page's shortcuts work immediately
    navigate(rangeHref(to.path, to.query));
  };
  const onKeyDown = (e: KeyboardEvent) => {
    const step = e.key === 'ArrowDown' ? 1 : e.key === 'ArrowUp' ? -1 : 0;
    if (e.isComposing || list.length === 0 || !(step || (shown && e.key === 'Escape'))) return;
    e.preventDefault();
    setOpen(step !== 0);
    if (shown) setActive((at + step + list.length) % list.length);
  };
  return (
    <form class="open-trace" role="search" aria-label="Look up" onSubmit={(e) => { e.preventDefault(); go(list[at]); }}>
      <Icon name="search" />
      <input ref={input} type="text" value={text} placeholder="Paste an ID, or find a service" aria-label="Trace ID, service or other value to look up"
        spellcheck={false} autocomplete="off" autocapitalize="off" enterkeyhint="search" role="combobox" aria-autocomplete="list" aria-expanded={shown}
        aria-controls={shown ? 'paste-list' : undefined} aria-activedescendant={shown ? `paste-list-${at}` : undefined}
        // If the service names fail to load, the other suggestions still work.
        onFocus={() => getServices().then((a) => setServices(a.value), () => {})} onBlur={() => setOpen(false)} onKeyDown={onKeyDown}
        onInput={(e) => { setText(e.currentTarget.value); setOpen(true); setActive(0); }} />
      {shown && (
        // The field would lose the focus before the click arrives.
        <ul class="paste-list" id="paste-list" role="listbox" aria-label="Suggestions" onMouseDown={(e) => e.preventDefault()}>
          {list.map((d, i) => (
            <li key={d.kind + d.text} id={`paste-list-${i}`} role="option" aria-selected={i === at} onClick={() => go(d)} onPointerMove={() => setActive(i)}>
              {d.kind === 'service' ? <ServiceName name={d.text} /> : <bdi class="mono">{d.text}</bdi>}
              <span class="paste-kind">{words[d.kind]}</span>
            </li>
          ))}
        </ul>
      )}
    </form>
  );
}
