import { useEffect } from 'preact/hooks';
import { modelsExist } from '../api/llm';
import { useRange } from '../state/range';
import { useEnvironment, useLocation } from '../state/router';
import { createStore, useStore } from '../state/store';

/** True once the tenant is known to have spans of language models. */
export const hasModels = createStore(false);

const day = 86_400_000;

/** How long the answer "none" holds for a time range, in milliseconds. */
const holds = 30_000;

let asked = { key: '', at: 0 };

/** Reports whether the tenant has spans of language models in the time range, or in the day before its end. */
export function useHasModels(): boolean {
  const range = useRange();
  const { path } = useLocation();
  const key = JSON.stringify([useEnvironment(), range.name]);
  useEffect(() => {
    // The page for files promises to make no requests.
    if (hasModels.get() || path === '/upload' || (asked.key === key && Date.now() - asked.at < holds)) return;
    asked = { key, at: Date.now() };
    modelsExist({ from: Math.max(0, Math.min(range.from, range.to - day)), to: range.to })
      .then((found) => found && hasModels.set(true), () => undefined); // the entry is optional
  }, [range, path, key]);
  return useStore(hasModels);
}
