import { useLayoutEffect, useMemo } from 'preact/hooks';
import { slotOfName, distinctSlots } from '../model/colors';

let apart: Map<string, number> | null = null;

/** Returns a service's palette slot. It depends only on service names, so everyone who views the same page sees the
 * same colours. */
export const serviceSlot = (name: string): number => apart?.get(name) ?? slotOfName(name);

/** A CSS colour that follows the theme. */
export const serviceColor = (name: string): string => `var(--service-${serviceSlot(name)})`;

/** Gives the services distinct colours while the component is mounted. It is for pages where only the colour
 * identifies a bar's service. */
export function useDistinctColors(names: readonly string[]): void {
  const slots = useMemo(() => distinctSlots(names), [names]);
  apart = slots; // before the children render
  useLayoutEffect(() => () => { if (apart === slots) apart = null; }, [slots]);
}
