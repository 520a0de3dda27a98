import { foldBelow } from './rows';
import type { Trace } from './trace';

// Encodes the collapsed spans for the URL. "3" shows three levels and "0" shows all. "3.2.aBc9" adds two
// exceptions to the level rule, each identified by two digits of a hash of its span ID. This keeps the URL short,
// and valid when late spans arrive.

const digits = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** A hash has 30 bits. */
const widest = 5;

/** The maximum number of exceptions. More would make a URL that proxies reject. */
const most = 800;

function hash(id: string): number {
  let h = 0x811c9dc5; // FNV-1a, then mixed
  for (let i = 0; i < id.length; i++) h = Math.imul(h ^ id.charCodeAt(i), 0x01000193);
  h = Math.imul(h ^ (h >>> 15), 0x2c1b3c6d);
  return (h ^ (h >>> 13)) >>> 2;
}

const hashes = new WeakMap<Trace, Int32Array>();

/** Returns the cached hash of a span's ID. */
function hashOf(t: Trace, i: number): number {
  if (!hashes.has(t)) hashes.set(t, new Int32Array(t.count));
  return (hashes.get(t)![i] ||= hash(t.spans[i].spanId));
}

const cut = (h: number, width: number): number => h & ((1 << (6 * width)) - 1);

const spell = (h: number, width: number): string => Array.from({ length: width }, (_, k) => digits[(h >> (6 * k)) & 63]).join('');

/** Encodes the visible collapsed spans. Returns '' if there are none. */
export function writeFolds(t: Trace, folded: Uint8Array): string {
  const seen: number[] = [];
  // For each level, the number of exceptions saved by treating that level as collapsed.
  const saved = new Int32Array(t.levels);
  for (let i = 0; i < t.count; i += folded[i] ? t.size[i] : 1) {
    if (t.children[i] === 0) continue;
    seen.push(i);
    saved[t.depth[i]] += folded[i] ? 1 : -1;
  }
  let levels = 0;
  for (let depth = t.levels - 1, sum = 0, best = 0; depth >= 0; depth--) {
    sum += saved[depth];
    if (sum > best) [best, levels] = [sum, depth + 1];
  }
  const odd = seen.filter((i) => (folded[i] === 1) !== (levels > 0 && t.depth[i] >= levels - 1)).slice(0, most);
  if (odd.length === 0) return levels > 0 ? String(levels) : '';

  const named = new Set(odd.map((i) => hashOf(t, i)));
  const others = seen.map((i) => hashOf(t, i)).filter((h) => !named.has(h));
  let width = 3; // leaves room for late spans
  for (; width < widest; width++) {
    const short = new Set([...named].map((h) => cut(h, width)));
    if (!others.some((h) => short.has(cut(h, width)))) break;
  }
  return `${levels}.${width}.${[...named].map((h) => spell(h, width)).join('')}`;
}

/** Decodes the collapsed spans. Invalid text collapses nothing. */
export function readFolds(t: Trace, text: string): Uint8Array {
  const [, levels = '0', digitsEach, names] = /^(\d{1,6})(?:\.([1-5])\.([\w-]+))?$/.exec(text) ?? [];
  const folded = foldBelow(t, Number(levels));
  if (!names) return folded;
  const width = Number(digitsEach);
  const named = new Set<number>();
  for (let at = 0; at + width <= names.length; at += width) named.add([...names.slice(at, at + width)].reduceRight((h, c) => h * 64 + digits.indexOf(c), 0));
  for (let i = 0; i < t.count; i += folded[i] ? t.size[i] : 1) {
    if (t.children[i] > 0 && named.has(cut(hashOf(t, i), width))) folded[i] ^= 1;
  }
  return folded;
}
