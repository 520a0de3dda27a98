import { createStore } from './store';

/** The latest announcement for screen readers. The shell renders the ARIA live region. */
export const announcement = createStore('');

export const announce = (text: string): void => announcement.set(text);
