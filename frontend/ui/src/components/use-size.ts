import type { RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';

/** The size of an element's content, kept up to date. It is 0 until its first frame is drawn:
 * to ask sooner would lay the page out in the task that makes it. */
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
