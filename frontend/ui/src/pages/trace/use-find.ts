import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { announce } from '../../state/announce';
import { Finder, parseQuery } from '../../model/find';
import { plural } from '../../model/format';
import type { Trace } from '../../model/trace';

export interface Find {
  text: string;
  setText: (text: string) => void;
  /** Spans that match, in order. */
  found: number[];
  /** The matches as a lookup table, or null if there is no find query. */
  marked: Uint8Array | null;
  /** Still looking. */
  busy: boolean;
}

const none: number[] = [];

/** Searches the trace as the user types, in time slices that keep the page responsive. */
export function useFind(t: Trace, text: string, setText: (text: string) => void): Find {
  const finder = useMemo(() => new Finder(t), [t]);
  const [last, setResult] = useState({ finder, text: '', found: none });
  const result = last.finder === finder ? last : { text: '', found: none };
  const first = useRef(true);

  useEffect(() => {
    const query = parseQuery(text);
    if (!query) {
      setResult({ finder, text, found: none });
    } else {
      const run = finder.run(query);
      let timer = 0;
      const slice = (): void => {
        const until = performance.now() + 8;
        for (;;) {
          const step = run.next();
          if (step.done) {
            setResult({ finder, text, found: step.value });
            announce(`${plural(step.value.length, 'span')} found`);
            return;
          }
          if (performance.now() > until) break;
        }
        timer = window.setTimeout(slice);
      };
      timer = window.setTimeout(slice, first.current ? 0 : 60);
      return () => clearTimeout(timer);
    }
    return undefined;
  }, [text, finder]);

  useEffect(() => { first.current = false; }, []);

  const looking = parseQuery(text) !== null;
  const marked = useMemo(() => {
    if (!looking) return null;
    const m = new Uint8Array(t.count);
    for (const i of result.found) m[i] = 1;
    return m;
  }, [result.found, looking, t]);
  return { text, setText, found: result.found, marked, busy: looking && result.text !== text };
}
