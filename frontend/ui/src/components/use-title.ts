import { useEffect } from 'preact/hooks';

let owner: object | undefined;

/** Sets the document title while the page is mounted. A page may be cleaned up after its successor has set the title,
 * so only the latest caller resets it. */
export function useTitle(title: string): void {
  useEffect(() => {
    const self = {};
    owner = self;
    document.title = `${title.replace(/[\u202a-\u202e]/g, '')} · Clew`; // without the characters that turn the text after them
    return () => { if (owner === self) document.title = 'Clew'; };
  }, [title]);
}
