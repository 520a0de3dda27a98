import type { RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';

/** Tracks an element's content size. The size is 0 until the first frame, because measuring earlier would force a
 * synchronous layout. */
export function useSize(ref: RefObject<HTMLElement | null>): { width: number; height: number } {
  const [size, setSize] = useState({ width: 0, height: 0 });
  useLayoutEffect(() => {
    const el = ref.current;
    if (!el) return undefined;
    const measure = (): void => setSize((s) => (s.width === el.clientWidth && s.height === el.clientHeight ? s : { width: el.clientWidth, height: el.clientHeight }));
    let first = 0;
    const observer = new ResizeObserver(() => {
      if (first) measure();
      else first = window.setTimeout(measure);
    });
    observer.observe(el);
    return () => { observer.disconnect(); clearTimeout(first); };
  }, []);
  return size;
}
