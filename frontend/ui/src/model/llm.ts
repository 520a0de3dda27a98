import type { Tokens, Usage } from '../api/llm';
import { groupDigits } from './format';

export const formatCount = (n: number): string => groupDigits(Math.round(n));

/** Formats an amount with two decimals, or with three significant digits if it is below 1. */
export function formatCost(cost: number, currency: string): string {
  const [whole, fraction] = cost.toFixed(cost > 0 && cost < 1 ? Math.min(12, 2 - Math.floor(Math.log10(cost))) : 2).split('.');
  const amount = `${groupDigits(Number(whole))}.${fraction.replace(/(\d\d\d*?)0*$/, '$1')}`;
  return currency === 'USD' ? `$${amount}` : `${amount} ${currency}`;
}

/** The cost, marked as a lower bound if some tokens have no price. */
export function costWords(u: Usage, currency: string): string {
  if (!u.unpricedTokens) return formatCost(u.cost, currency);
  return u.cost > 0 ? `≥ ${formatCost(u.cost, currency)}` : 'no price';
}

export const tokenWords = (t: Tokens): string => `${formatCount(t.input)} in, ${formatCount(t.output)} out`;

/** Lists the tokens that input and output include. It is empty if there are none. */
export function tokenDetails(t: Tokens): string {
  const parts: [number | undefined, string][] = [[t.cacheRead, 'cached'], [t.cacheWrite, 'written to the cache'], [t.reasoning, 'reasoning']];
  return parts.flatMap(([n, what]) => (n ? `${formatCount(n)} ${what}` : [])).join(', ');
}
