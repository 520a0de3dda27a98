import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Icon } from '../../../components/icon';
import { LazyTab } from '../../../components/lazy-tab';

const loadPanel = () => import('./panel');

interface Props {
  /** The editor's current text, which is what gets saved. */
  query: string;
  onPick: (query: string) => void;
}

/** The minimum distance between the panel and the window's edges. */
const margin = 8;

/** A button that opens the saved queries and the history. */
export function SavedQueries({ query, onPick }: Props) {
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
            {(code) => <code.SavedPanel query={query.trim()} onPick={(q) => { close(); onPick(q); }} onRemoved={() => panel.current?.focus()} />}
          </LazyTab>
        </div>
      )}
    </div>
  );
}
