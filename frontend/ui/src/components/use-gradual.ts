import { createElement, Fragment, type VNode } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { withMore } from '../model/gradual';

/** The lists that have items left to render. Only one advances per frame, because a frame must lay out everything
 * that was added. */
const waiting = new Set<() => void>();
let planned = false;

function scheduleNext(): void {
  if (planned || waiting.size === 0) return;
  planned = true;
  requestAnimationFrame(() => setTimeout(() => {
    planned = false;
    const [next] = waiting;
    waiting.delete(next);
    next?.();
    scheduleNext();
  }));
}

/** An empty item. With a step of 1, it delays the following items by a frame. */
export const pause = (): VNode => createElement(Fragment, null);

/** Renders `step` new items per frame to avoid long tasks, and returns items itself once all are rendered. The
 * items must be memoized (useMemo), so that those already rendered cost nothing. */
export function useGradual(items: VNode[], step: number): VNode[] {
  const [turn, setTurn] = useState(0);
  const shown = useRef<VNode[]>([]);
  const all = useMemo(() => {
    shown.current = withMore(shown.current, items, step);
    return shown.current === items;
  }, [items, turn]);
  // On a slow machine, useEffect does not wait for the frame, which would then lay out several steps.
  useLayoutEffect(() => {
    if (all) return undefined;
    const goOn = (): void => setTurn(turn + 1);
    waiting.add(goOn);
    scheduleNext();
    return () => { waiting.delete(goOn); };
  }, [all, turn]);
  return shown.current;
}
