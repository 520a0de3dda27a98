// What Back restores beyond the address. It is kept in the entry of the browser's history.
import { useState } from 'preact/hooks';

const keep = (name: string, value: unknown): void => history.replaceState({ ...history.state, [name]: value }, '');

/** Like useState, for what decides the length of a page, such as the number of rows that it shows. */
export function useEntryState<T>(name: string, initial: T): [T, (next: T) => void] {
  const [value, setValue] = useState<T>(history.state?.[name] ?? initial);
  return [value, (next) => {
    keep(name, next);
    setValue(next);
  }];
}

/** How long a page may take to grow to its former length, in milliseconds. */
const patience = 10_000;

let frame = 0;
const stopRestoring = (): void => cancelAnimationFrame(frame);
for (const input of ['wheel', 'pointerdown', 'keydown']) window.addEventListener(input, stopRestoring, { passive: true });

/** Notes the scroll position, before the next entry is added. */
export function keepScroll(): void {
  stopRestoring();
  keep('scroll', { top: window.scrollY, height: document.documentElement.scrollHeight });
}

/** Returns to the noted position. The browser tries only once, when lists have rendered just their first rows. */
export function restoreScroll(): void {
  stopRestoring();
  const { top, height } = history.state?.scroll ?? {};
  const end = performance.now() + patience;
  const step = (now: number): void => {
    window.scrollTo(0, top);
    if (now < end && document.documentElement.scrollHeight < height) frame = requestAnimationFrame(step);
  };
  if (top) frame = requestAnimationFrame(step);
}
