import { useEffect, useMemo, useState } from 'preact/hooks';
import { getServices } from '../api/catalog';
import { assignSlots, serviceColors, slotOfName, slotsInTrace } from '../model/colors';
import { ownService } from '../model/own-service';
import { useRange } from '../state/range';
import { currentLocation } from '../state/router';
import { createStore, useStore } from '../state/store';

const slots = createStore<ReadonlyMap<string, number>>(new Map());

/** How long the first page waits at most for the list of services, in milliseconds. */
const patience = 1000;

/** The slots of the last trace, and the page on which they apply. The next page renders before that one is removed. */
let ofTrace: { path: string; slots: ReadonlyMap<string, number> } | undefined;

/** Makes the services of a trace differ on its page, even if the tenant has more services than there are colours. */
export function useTraceColors(names: readonly string[]): void {
  const usual = useStore(slots);
  ofTrace = { path: currentLocation().path, slots: useMemo(() => slotsInTrace(names, usual), [names, usual]) };
}

/** A service's place in the palette. But for useTraceColors, it is the same on every page, at any time and in any environment. */
export const serviceSlot = (name: string): number =>
  (ofTrace?.path === currentLocation().path ? ofTrace.slots.get(name) : undefined) ?? slots.get().get(name) ?? slotOfName(name);

/** A CSS colour that follows the theme. */
export const serviceColor = (name: string): string => `var(--service-${serviceSlot(name)})`;

/** Returns different colours for some services of one trace in a list, in their order. */
export function colorsInTrace(names: readonly string[]): string[] {
  const own = slotsInTrace(names, slots.get());
  return names.map((name) => `var(--service-${own.get(name) ?? slotOfName(name)})`);
}

/** Gives colours to all of the tenant's services, and returns false while the first page should wait for them. A
 * service that appears later gets a free colour, and moves no other until the app is loaded again. */
export function useServiceColors(wanted: boolean): boolean {
  const { version } = useRange();
  const [known, setKnown] = useState(false);
  const hasFree = useStore(slots).size < serviceColors;
  // biome-ignore lint/correctness/useExhaustiveDependencies: hasFree only spares a request, and is no reason for one.
  useEffect(() => {
    if (!wanted || !hasFree) return;
    setTimeout(() => setKnown(true), patience);
    getServices()
      .then(({ value }) => slots.set(assignSlots(value.filter((name) => name !== ownService), slots.get())))
      .catch(() => undefined) // the names alone then decide
      .finally(() => setKnown(true));
  }, [wanted, version]);
  return known || !wanted;
}
