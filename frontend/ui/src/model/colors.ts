/** The size of the service palette, which styles/services.css defines. */
export const serviceColors = 16;

/** Hashes a service name to a palette slot. */
export function slotOfName(name: string): number {
  let h = 0x811c9dc5; // FNV-1a
  for (let i = 0; i < name.length; i++) h = Math.imul(h ^ name.charCodeAt(i), 0x01000193);
  h ^= h >>> 15; // short names differ little in their low bits
  h = Math.imul(h, 0x2c1b3c6d);
  return ((h ^ (h >>> 13)) >>> 0) % serviceColors;
}

/** Assigns distinct slots to services that are shown together, regardless of their input order. On a collision, the
 * first name keeps the slot and the others take free slots while any remain. */
export function distinctSlots(names: readonly string[]): Map<string, number> {
  const slots = new Map<string, number>();
  const taken = new Set<number>();
  const sorted = [...names].sort();
  for (const moves of [false, true]) {
    for (const name of sorted) {
      let slot = slotOfName(name);
      if (slots.has(name) || (!moves && taken.has(slot))) continue;
      while (taken.has(slot) && taken.size < serviceColors) slot = (slot + 7) % serviceColors; // a step of 7 visits every slot, with distant hues
      taken.add(slot);
      slots.set(name, slot);
    }
  }
  return slots;
}
