import { useEffect, useState } from 'preact/hooks';
import { getServices } from '../api/catalog';
import { assignSlots, serviceColors, slotOfName } from '../model/colors';
import { ownService } from '../model/own-service';
import { useRange } from './range';
import { createStore, useStore } from './store';

const slots = createStore<ReadonlyMap<string, number>>(new Map());

/** How long the first page waits at most for the list of services, in milliseconds. */
const patience = 1000;

/** A service's place in the palette. It is the same on every page, and in every time range and environment. */
export const serviceSlot = (name: string): number => slots.get().get(name) ?? slotOfName(name);

/** A CSS colour that follows the theme. */
export const serviceColor = (name: string): string => `var(--service-${serviceSlot(name)})`;

/** Gives colours to all of the tenant's services, and returns false while the first page should wait for them. A
 * service that appears later gets a free colour, and moves no other until the app is loaded again. */
export function useServiceColors(wanted: boolean): boolean {
  const { version } = useRange();
  const [known, setKnown] = useState(false);
  const hasFree = useStore(slots).size < serviceColors;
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
