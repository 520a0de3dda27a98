import { useEffect, useMemo, useState } from 'preact/hooks';
import { currentLocation, setQuery, useLocation } from '../../state/router';
import type { Trace } from '../../model/trace';
import { readShown, writeShown, type Show, type Shown } from './address';

/** The debounce delay for URL updates, in milliseconds. Browsers reject an update at every step of a drag. */
const rest = 200;

export interface Addressed {
  shown: Shown;
  show: Show;
  /** Records the first visible row without rendering again. */
  noteTop: (span: number) => void;
  /** Updates the URL immediately. */
  write: () => void;
  /** Changes whenever shown is read from the URL again. */
  visit: number;
}

/** Keeps the trace's view state in sync with the URL. */
export function useShown(t: Trace): Addressed {
  const { query, path } = useLocation();
  const [, render] = useState({});
  const kept = useMemo(() => {
    const k = {
      t, address: query.toString(), shown: readShown(t, query), visit: 0, timer: 0,
      write(): void {
        if (!k.timer || currentLocation().path !== path) return;
        k.forget();
        setQuery(writeShown(k.t, k.shown));
        k.address = currentLocation().query.toString();
      },
      forget(): void {
        clearTimeout(k.timer);
        k.timer = 0;
      },
      note(change: Partial<Shown>): void {
        k.shown = { ...k.shown, ...change };
        k.forget();
        k.timer = window.setTimeout(k.write, rest);
      },
      show: ((change) => {
        k.note(typeof change === 'function' ? change(k.shown) : change);
        render({});
      }) as Show,
      noteTop(top: number): void {
        if (top !== k.shown.top) k.note({ top });
      },
    };
    return k;
  }, []);
  if (kept.t !== t || kept.address !== query.toString()) {
    kept.forget();
    Object.assign(kept, { t, address: query.toString(), shown: readShown(t, query), visit: kept.visit + 1 });
  }
  useEffect(() => {
    // Update the URL before following a link, so that Back restores the same view.
    const leaving = (e: Event): void => void (e.target instanceof Element && e.target.closest('a') && kept.write());
    addEventListener('click', leaving, true);
    return () => {
      removeEventListener('click', leaving, true);
      kept.forget();
    };
  }, []);
  return kept;
}
