import { spanset } from './traceql';
import { comparisons, readComparison } from './traceql-query';
import { spell, splitAt, tokenize, type Token } from './traceql-tokens';

/** The autocomplete context at the cursor. */
export interface Place {
  wants: 'field' | 'operator' | 'value' | 'stage' | 'query';
  /** The range of text that a completion replaces. */
  from: number;
  to: number;
  /** The part of that text before the cursor, without an opening quote. */
  typed: string;
  /** The field whose operator or value is being completed. */
  field: string;
  /** The span's other conditions, as a spanset. They narrow the suggestions. */
  others: string;
  /** Whether it is inside braces, where an operator follows a field. */
  condition: boolean;
}

/** Returns the context at the cursor, or null if nothing can be suggested there. */
export function placeAt(text: string, cursor: number): Place | null {
  const all = tokenize(text);
  const under = all.find((t) => t.from < cursor && cursor <= t.to && t.kind !== 'bracket' && t.kind !== 'operator');
  if (under?.kind === 'comment' || under?.kind === 'other') return null;
  // Users type attributes without a scope. `http.ro` is two tokens but one name.
  const head = under?.text.startsWith('.') && all.find((t) => t.to === under.from && /^\w+$/.test(t.text));
  const from = (head || under)?.from ?? cursor;
  // An unterminated string token runs to the end of the text, but the text after the cursor is not part of it.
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

/** Returns the complete comparisons in the enclosing braces, or in the last braces before the position. */
function othersAt(tokens: Token[], from: number, to: number): string {
  const open = tokens.findLastIndex((t) => t.text === '{' && t.to <= from);
  if (open < 0) return spanset();
  const close = tokens.findIndex((t, i) => i > open && t.text === '}');
  const inner = tokens.slice(open + 1, close < 0 ? undefined : close);
  if (splitAt(inner, '||').length > 1) return spanset();
  const elsewhere = splitAt(inner, '&&').filter((c) => c.length > 0 && (c.at(-1)!.to < from || c[0].from > to));
  return spanset(...elsewhere.map(spell).filter(readComparison));
}
