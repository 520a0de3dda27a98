/** An autocomplete choice. */
export interface Choice {
  value: string;
  /** Secondary text shown beside the value. */
  detail?: string;
}

/** Returns the choices that match the typed text: prefix matches, then word-prefix matches, then substring matches.
 * Each group keeps its order. */
export function complete<C extends Choice>(list: C[], typed: string): C[] {
  const want = typed.trim().toLowerCase();
  if (!want) return list;
  const groups: C[][] = [[], [], []];
  for (const c of list) {
    const have = c.value.toLowerCase();
    const i = have.indexOf(want);
    if (i < 0) continue;
    const atWord = i > 0 && wordStart(have, want);
    groups[i === 0 ? 0 : atWord ? 1 : 2].push(c);
  }
  return groups.flat();
}

function wordStart(have: string, want: string): boolean {
  for (let i = have.indexOf(want); i >= 0; i = have.indexOf(want, i + 1)) {
    if (i === 0 || /[^\p{L}\p{N}]/u.test(have[i - 1])) return true;
  }
  return false;
}
