import { slotOfName } from '../model/colors';

/** A CSS colour that follows the theme. It depends only on the name, so it is the same on every page and for everyone. */
export const serviceColor = (name: string): string => `var(--service-${slotOfName(name)})`;
