/** The size of the service palette, which styles/services.css defines. */
export const serviceColors = 16;

/** Hashes a service name to a palette slot. */
export function slotOfName(name: string): number {
  let h = 63807; // FNV-1a, with a seed under which few of the usual names of services collide
  for (let i = 0; i < name.length; i++) h = Math.imul(h ^ name.charCodeAt(i), 0x01000193);
  h ^= h >>> 15; // short names differ little in their low bits
  h = Math.imul(h, 0x2c1b3c6d);
  return ((h ^ (h >>> 13)) >>> 0) % serviceColors;
}

/** Adds services to the given slots until all are taken. Each gets the slot of its name, or else the first free one
 * in steps of stride, so one more service moves few others. The services that get none share the slot of their name. */
export function assignSlots(names: readonly string[], given: ReadonlyMap<string, number> = new Map(), stride = 1): Map<string, number> {
  const slots = new Map(given);
  const taken = new Set(given.values());
  const sorted = [...names].sort();
  for (let distance = 0; distance < serviceColors && taken.size < serviceColors; distance++) {
    for (const name of sorted) {
      const slot = (slotOfName(name) + distance * stride) % serviceColors;
      if (slots.has(name) || taken.has(slot)) continue;
      slots.set(name, slot);
      taken.add(slot);
    }
  }
  return slots;
}

/** Neighbours in the palette have similar hues. This step leads to a distant one, and reaches every slot. */
const toOtherHue = 7;

/** Gives the services of one trace different slots, as far as the palette goes. Those with a usual slot keep it. */
export const slotsInTrace = (names: readonly string[], usual: ReadonlyMap<string, number>): Map<string, number> =>
  assignSlots(names, new Map([...usual].filter(([name]) => names.includes(name))), toOtherHue);
