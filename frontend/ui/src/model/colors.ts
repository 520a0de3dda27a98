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
