import { spanset } from './traceql';
import { comparisons, readComparison } from './traceql-query';
import { spell, splitAt, tokenize, type Token } from './traceql-tokens';

/** What could stand at the cursor. */
export interface Place {
  wants: 'field' | 'operator' | 'value' | 'stage' | 'query';
  /** What a choice replaces. */
  from: number;
  to: number;
  /** As much of it as stands before the cursor, without an opening quote. */
  typed: string;
  /** Whose operator or value is wanted. */
  field: string;
  /** The other conditions that the span must meet, as a spanset: they narrow the choices. */
  others: string;
  /** Whether it is inside braces, where an operator follows a field. */
  condition: boolean;
}

/** null: nothing is suggested there. */
export function placeAt(text: string, cursor: number): Place | null {
  const all = tokenize(text);
  const under = all.find((t) => t.from < cursor && cursor <= t.to && t.kind !== 'bracket' && t.kind !== 'operator');
  if (under?.kind === 'comment' || under?.kind === 'other') return null;
  // People begin an attribute without its scope: `http.ro` is two tokens, and one name.
  const head = under?.text.startsWith('.') && all.find((t) => t.to === under.from && /^\w+$/.test(t.text));
  const from = (head || under)?.from ?? cursor;
  // A string without an end runs over all that follows, which is not part of it.
  const open = under?.kind === 'string' && !/^(".*"|`.*`)$/s.test(under.text);
  const to = under && !open ? under.to : cursor;
  if (under?.kind === 'string' && !open && cursor === to) return null;

  const tokens = all.filter((t) => t.kind !== 'comment');
  const before = tokens.filter((t) => t.to <= from);
  const last = before.at(-1);
  const brace = before.findLastIndex((t) => t.text === '{' || t.text === '}');
  const condition = before[brace]?.text === '{';
  const place = (wants: Place['wants'], field = ''): Place => ({
    wants, from, to, field, condition, typed: text.slice(from, cursor).replace(/^["`]/, ''), others: othersAt(tokens, from, to),
  });

  if (!last) return place('query');
  if (!condition) {
    if (last.text === '|') return place('stage');
    const call = before.findLastIndex((t) => t.text === '(');
    const takesFields = before[call - 1]?.kind === 'word' && !/^(with|topk|bottomk|compare|rate|count|count_over_time|coalesce)$/.test(before[call - 1].text);
    return takesFields && (last.text === '(' || (last.text === ',' && before[call - 1].text !== 'quantile_over_time')) ? place('field') : null;
  }
  if (last.text === '(' && before.at(-2)!.kind === 'word') return null; // has() and tag() take text
  if (['{', '(', '&&', '||', '!'].includes(last.text)) return place('field');
  const second = before.at(-2)!;
  if (comparisons.includes(last.text)) return second.kind === 'field' ? place('value', second.text) : null;
  return last.kind === 'field' && !under && !comparisons.includes(second.text) ? place('operator', last.text) : null;
}

/** The finished comparisons of the braces around a place, or of the last ones before it. */
function othersAt(tokens: Token[], from: number, to: number): string {
  const open = tokens.findLastIndex((t) => t.text === '{' && t.to <= from);
  if (open < 0) return spanset();
  const close = tokens.findIndex((t, i) => i > open && t.text === '}');
  const inner = tokens.slice(open + 1, close < 0 ? undefined : close);
  if (splitAt(inner, '||').length > 1) return spanset();
  const elsewhere = splitAt(inner, '&&').filter((c) => c.length > 0 && (c.at(-1)!.to < from || c[0].from > to));
  return spanset(...elsewhere.map(spell).filter(readComparison));
}
