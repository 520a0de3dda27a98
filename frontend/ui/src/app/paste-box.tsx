import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useShortcuts } from '../state/keyboard';
import { rangeHref, useRange } from '../state/range';
import { navigate } from '../state/router';
import { getServices } from '../api/catalog';
import { getErrorNames } from '../api/errors';
import { getNames } from '../api/spans';
import { Icon } from '../components/icon';
import { ServiceName } from '../components/service-name';
import type { ErrorGroup, Names } from '../model/answers';
import { destinations, namedPages, type Destination } from '../model/destinations';
import '../styles/paste-box.css';

/** Loads the pages that can be found by name. What fails to load is left out, and the other suggestions still work. */
function useNamedPages(text: string): { pages: Destination[]; load: () => void } {
  const range = useRange();
  const [services, setServices] = useState<string[]>([]);
  const [names, setNames] = useState<Names>();
  const [groups, setGroups] = useState<ErrorGroup[]>();
  const ignore = (): void => {};
  // Errors take a search of spans, which is not worth it for a pasted ID.
  const hasWords = /^\p{L}{3}/u.test(text) && !/\d{2}/.test(text);
  useEffect(() => {
    if (hasWords) getErrorNames(range).then((a) => setGroups(a.value.groups), ignore);
  }, [hasWords]);
  return {
    pages: useMemo(() => namedPages(services, names, groups), [services, names, groups]),
    load: () => {
      getServices().then((a) => setServices(a.value), ignore);
      getNames(range).then((a) => setNames(a.value), ignore);
    },
  };
}

/** The search box in the top bar. It accepts any ID, TraceQL, or the name of a service, an operation, a dependency or an
 * error. It follows the ARIA combobox pattern: Enter opens the highlighted suggestion. */
export function PasteBox() {
  const [text, setText] = useState('');
  const [open, setOpen] = useState(false);
  const [active, setActive] = useState(0);
  const { pages, load } = useNamedPages(text);
  const input = useRef<HTMLInputElement>(null);
  useShortcuts('Search box', [{ keys: ['g i'], what: 'Paste an ID, or find a name', run: () => input.current?.focus() }]);

  const list = destinations(text, pages);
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
      <input ref={input} type="text" value={text} placeholder="Paste an ID or a name" aria-label="Trace ID, service or other value to look up"
        spellcheck={false} autocomplete="off" autocapitalize="off" enterkeyhint="search" role="combobox" aria-autocomplete="list" aria-expanded={shown}
        aria-controls={shown ? 'paste-list' : undefined} aria-activedescendant={shown ? `paste-list-${at}` : undefined}
        onFocus={load} onBlur={() => setOpen(false)} onKeyDown={onKeyDown}
        onInput={(e) => { setText(e.currentTarget.value); setOpen(true); setActive(0); }} />
      {shown && (
        // The field would lose the focus before the click arrives.
        <ul class="paste-list" id="paste-list" role="listbox" aria-label="Suggestions" onMouseDown={(e) => e.preventDefault()}>
          {list.map((d, i) => (
            <li key={JSON.stringify(d)} id={`paste-list-${i}`} role="option" aria-selected={i === at} onClick={() => go(d)} onPointerMove={() => setActive(i)}>
              {d.kind === 'service' ? <ServiceName name={d.text} /> : <bdi class="mono">{d.text}</bdi>}
              <span class="paste-kind" dir="auto">{d.detail}</span>
            </li>
          ))}
        </ul>
      )}
    </form>
  );
}
