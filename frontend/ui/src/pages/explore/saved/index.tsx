import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { SavedView } from '../../../api/saved-queries';
import { Icon } from '../../../components/icon';
import { LazyTab } from '../../../components/lazy-tab';

const loadPanel = () => import('./panel');

interface Props {
  /** What gets saved. Its query is the editor's current text. */
  view: SavedView;
  selectsTime: boolean;
  onPick: (view: SavedView) => void;
}

/** The minimum distance between the panel and the window's edges. */
const margin = 8;

/** A button that opens the saved queries and the history. */
export function SavedQueries({ onPick, ...saved }: Props) {
  const [open, setOpen] = useState(false);
  const frame = useRef<HTMLDivElement>(null);
  const button = useRef<HTMLButtonElement>(null);
  const panel = useRef<HTMLDivElement>(null);
  const close = (): void => {
    setOpen(false);
    button.current?.focus();
  };
  useEffect(() => {
    if (!open) return;
    const leave = (e: Event) => e.target instanceof Node && !frame.current?.contains(e.target) && setOpen(false);
    addEventListener('pointerdown', leave);
    addEventListener('focusin', leave);
    return () => {
      removeEventListener('pointerdown', leave);
      removeEventListener('focusin', leave);
    };
  }, [open]);
  useLayoutEffect(() => {
    const p = panel.current;
    if (!p) return;
    const place = (): void => {
      p.style.right = `${Math.min(0, frame.current!.getBoundingClientRect().right - p.offsetWidth - margin)}px`;
    };
    place();
    p.focus();
    addEventListener('resize', place);
    return () => removeEventListener('resize', place);
  }, [open]);
  const onKeyDown = (e: KeyboardEvent): void => {
    if (!open || e.key !== 'Escape') return;
    e.stopPropagation();
    close();
  };
  return (
    <div class="saved" ref={frame} onKeyDown={onKeyDown}>
      <button type="button" class="button" ref={button} aria-haspopup="dialog" aria-expanded={open} onClick={() => setOpen(!open)}>
        Saved<Icon name="down" />
      </button>
      {open && (
        <div class="saved-panel" ref={panel} role="dialog" aria-label="Saved queries and history" tabIndex={-1}>
          <LazyTab load={loadPanel}>
            {(code) => <code.SavedPanel {...saved} onPick={(q) => { close(); onPick(q); }} onRemoved={() => panel.current?.focus()} />}
          </LazyTab>
        </div>
      )}
    </div>
  );
}
