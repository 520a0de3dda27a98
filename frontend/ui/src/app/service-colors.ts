import { useLayoutEffect, useMemo } from 'preact/hooks';
import { slotOfName, distinctSlots } from '../model/colors';

let apart: Map<string, number> | null = null;

/** The slot of a service's colour. It follows from names alone, so that people who
 * look at the same page and speak of "the green one" mean the same service. */
export const serviceSlot = (name: string): number => apart?.get(name) ?? slotOfName(name);

/** A CSS colour that follows the theme. */
export const serviceColor = (name: string): string => `var(--service-${serviceSlot(name)})`;

/** Keeps the colours of some services apart while the component is shown: for
 * pages on which the colour alone says whose a bar is. */
export function useDistinctColors(names: readonly string[]): void {
  const slots = useMemo(() => distinctSlots(names), [names]);
  apart = slots; // before the children are drawn
  useLayoutEffect(() => () => { if (apart === slots) apart = null; }, [slots]);
}
