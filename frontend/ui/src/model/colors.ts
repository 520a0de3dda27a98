/** How many colours services share; styles/services.css defines them. */
export const serviceColors = 16;

/** The slot of a name. It rests on the name alone. */
export function slotOfName(name: string): number {
  let h = 0x811c9dc5; // FNV-1a
  for (let i = 0; i < name.length; i++) h = Math.imul(h ^ name.charCodeAt(i), 0x01000193);
  h ^= h >>> 15; // short names differ little in their low bits
  h = Math.imul(h, 0x2c1b3c6d);
  return ((h ^ (h >>> 13)) >>> 0) % serviceColors;
}

/** Slots for services that are seen together, whatever their order. The first name
 * that asks for a slot gets it; the others take free ones, while there are any. */
export function distinctSlots(names: readonly string[]): Map<string, number> {
  const slots = new Map<string, number>();
  const taken = new Set<number>();
  const sorted = [...names].sort();
  for (const moves of [false, true]) {
    for (const name of sorted) {
      let slot = slotOfName(name);
      if (slots.has(name) || (!moves && taken.has(slot))) continue;
      while (taken.has(slot) && taken.size < serviceColors) slot = (slot + 7) % serviceColors; // 7 steps visit all, far apart in hue
      taken.add(slot);
      slots.set(name, slot);
    }
  }
  return slots;
}
