import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Loading } from './message';

/** Loads the code of a tab or a panel when that is opened. */
export function LazyTab<T extends object>({ load, children }: { load: () => Promise<T>; children: (code: T) => ComponentChildren }) {
  const [code, setCode] = useState<T | 'failed'>();
  useEffect(() => {
    load().then(setCode, () => setCode('failed'));
  }, [load]);
  if (code === 'failed') return <p class="failed" role="alert">This tab did not load. Reload the page.</p>;
  return code ? children(code) : <Loading what="the tab" />;
}
