import { useState } from 'preact/hooks';

/** Numeric state that persists in localStorage, such as a pane width. */
export function useRemembered(name: string, initial: number): [number, (v: number) => void] {
  const key = 'clew.' + name;
  const [value, setValue] = useState(() => {
    try {
      const v = Number(localStorage.getItem(key));
      return v > 0 ? v : initial;
    } catch {
      return initial; // localStorage is blocked
    }
  });
  const set = (v: number): void => {
    setValue(v);
    try {
      localStorage.setItem(key, String(v));
    } catch {
      // localStorage is blocked, so the value lasts only until the page is closed.
    }
  };
  return [value, set];
}
