import { useEffect, useMemo, useState } from 'preact/hooks';
import { currentLocation, setQuery, useLocation } from '../../app/router';
import type { Trace } from '../../model/trace';
import { readShown, writeShown, type Show, type Shown } from './address';

/** The address follows when nothing has changed for so many milliseconds: browsers
 * refuse to change it at every step of a drag. */
const rest = 200;

export interface Addressed {
  shown: Shown;
  show: Show;
  /** Says which row is the first in sight; nothing is drawn again for it. */
  noteTop: (span: number) => void;
  /** Brings the address up to date now. */
  write: () => void;
  /** Changes whenever shown was read from the address anew. */
  visit: number;
}

/** What is shown of a trace, kept in the address and taken from it. */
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
    // Before a link leads away, so that the way back leads to the same picture.
    const leaving = (e: Event): void => void (e.target instanceof Element && e.target.closest('a') && kept.write());
    addEventListener('click', leaving, true);
    return () => {
      removeEventListener('click', leaving, true);
      kept.forget();
    };
  }, []);
  return kept;
}
