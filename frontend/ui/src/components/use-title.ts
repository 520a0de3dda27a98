import { useEffect } from 'preact/hooks';

/** Sets the document title while the page is mounted. */
export function useTitle(title: string): void {
  useEffect(() => {
    document.title = `${title} · Clew`;
    return () => { document.title = 'Clew'; };
  }, [title]);
}
