import { useEffect } from 'preact/hooks';

/** Names the browser's tab while the page is shown. */
export function useTitle(title: string): void {
  useEffect(() => {
    document.title = `${title} · Clew`;
    return () => { document.title = 'Clew'; };
  }, [title]);
}
