import { createElement, Fragment, type VNode } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { withMore } from '../model/gradual';

/** Lists that have more to draw. One of them goes on after each frame, as a frame lays out what all have added. */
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

/** An item that draws nothing: with a step of 1, what follows it comes a frame later. */
export const pause = (): VNode => createElement(Fragment, null);

/** Draws step new items a frame, so that no task is long, and returns items itself once all are there.
 * They must be made once (useMemo): one that was drawn costs nothing. */
export function useGradual(items: VNode[], step: number): VNode[] {
  const [turn, setTurn] = useState(0);
  const shown = useRef<VNode[]>([]);
  const all = useMemo(() => {
    shown.current = withMore(shown.current, items, step);
    return shown.current === items;
  }, [items, turn]);
  // Not useEffect: on a slow machine that does not wait for the frame, which would then lay out several steps.
  useLayoutEffect(() => {
    if (all) return undefined;
    const goOn = (): void => setTurn(turn + 1);
    waiting.add(goOn);
    scheduleNext();
    return () => { waiting.delete(goOn); };
  }, [all, turn]);
  return shown.current;
}
