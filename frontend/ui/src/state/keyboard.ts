import { useLayoutEffect, useRef } from 'preact/hooks';
import { createStore } from './store';

export interface Shortcut {
  /** Alternative KeyboardEvent.key values. Also accepts "Shift+N" and key sequences such as "g s". */
  keys: string[];
  what: string;
  run: (key: string) => void;
  /** Reports whether the shortcut is active now. The default is always. */
  when?: () => boolean;
}

export interface ShortcutGroup {
  title: string;
  list: Shortcut[];
}

/** The active shortcut groups, for the help dialog. No two groups share a key. */
export const shortcutGroups = createStore<ShortcutGroup[]>([]);

/** Registers shortcuts while the component is mounted. A key may be in only one group, because groups register in
 * no defined order. */
export function useShortcuts(title: string, list: Shortcut[]): void {
  const latest = useRef(list);
  latest.current = list;
  // With useEffect, a key pressed before the next frame would go to the previous page.
  useLayoutEffect(() => {
    const group: ShortcutGroup = {
      title,
      get list() {
        return latest.current;
      },
    };
    shortcutGroups.set([...shortcutGroups.get(), group]);
    return () => shortcutGroups.set(shortcutGroups.get().filter((g) => g !== group));
  }, [title]);
}

/** Reports whether the element takes text input, so that keys are not shortcuts. */
function takesText(el: EventTarget | null): boolean {
  if (!(el instanceof HTMLElement)) return false;
  if (el.isContentEditable || el instanceof HTMLTextAreaElement || el instanceof HTMLSelectElement) return true;
  return el instanceof HTMLInputElement && !/^(checkbox|radio|range|button|submit)$/.test(el.type);
}

/** Reports whether the key activates the focused element. */
const pressesButton = (e: KeyboardEvent): boolean =>
  (e.key === 'Enter' || e.key === ' ') && e.target instanceof Element && e.target.closest('button, a, summary, [role=slider]') !== null;

let first = ''; // the first key of a sequence
let firstAt = 0;

document.addEventListener('keydown', (e) => {
  if (e.defaultPrevented || e.ctrlKey || e.metaKey || e.altKey || e.isComposing) return;
  if (takesText(e.target) || pressesButton(e) || document.querySelector('dialog[open]')) return;
  const key = e.shiftKey && e.key.length === 1 && e.key !== e.key.toLowerCase() ? 'Shift+' + e.key : e.key;
  const pair = Date.now() - firstAt < 1000 ? first + ' ' + key : '';
  const all = shortcutGroups.get().toReversed().flatMap((g) => g.list);
  const activeFor = (keys: string) => all.find((s) => s.keys.includes(keys) && (s.when?.() ?? true));
  // A sequence goes first, because a page may have its last key as a shortcut too.
  const hit = activeFor(pair) ?? activeFor(key);
  if (hit) {
    e.preventDefault();
    first = '';
    hit.run(key);
    return;
  }
  first = key;
  firstAt = Date.now();
});
