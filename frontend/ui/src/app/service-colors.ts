import { slotOfName } from '../model/colors';

/** The slot of a service's colour. It follows from the name alone, so that people who
 * speak of "the green one" mean the same service; two services may share one. */
export const serviceSlot = slotOfName;

/** A CSS colour that follows the theme. */
export const serviceColor = (name: string): string => `var(--service-${serviceSlot(name)})`;
