import type { ComponentChildren } from 'preact';
import { hiddenWords } from '../model/hidden';
import { namespaces } from '../state/login';

/** Says that there is none of something. A namespace-restricted user cannot know that, and is told what is hidden instead. */
export function UnlessHidden({ what, children }: { what: string; children: ComponentChildren }) {
  return <>{namespaces ? `No ${what} are visible. ${hiddenWords('Those', namespaces)}` : children}</>;
}
