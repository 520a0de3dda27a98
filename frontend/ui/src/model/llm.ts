import type { Tokens, Usage } from './answers';
import { groupDigits, plural } from './format';

export const formatCount = (n: number): string => groupDigits(Math.round(n));

/** Formats an amount with two decimals, or with three significant digits if it is below 1. */
export function formatCost(cost: number, currency: string): string {
  const [whole, fraction] = cost.toFixed(cost > 0 && cost < 1 ? Math.min(12, 2 - Math.floor(Math.log10(cost))) : 2).split('.');
  const amount = `${groupDigits(Number(whole))}.${fraction.replace(/(\d\d\d*?)0*$/, '$1')}`;
  return currency === 'USD' ? `$${amount}` : `${amount} ${currency}`;
}

/** One sentence for each thing that the cost leaves out. */
export function costGaps(u: Usage, unknownAttributes: Record<string, number> = {}): string[] {
  const names = Object.keys(unknownAttributes).join(', ');
  const gaps: [number | undefined, string, string][] = [
    [u.callsWithoutUsage, 'call', 'without token counts. A stream often has them only on request, as with stream_options.include_usage'],
    [u.callsWithZeroTokens, 'call', 'with 0 tokens. That is right for an answer from a cache, but some instrumentations write 0 if the model reports no counts'],
    [u.callsWithUnknownUsage, 'call', `with usage that Clew does not know${names && `: ${names}`}`],
    [u.unexplainedTokens, 'token', 'that calls report only in their total, so that their type is unknown'],
    [u.unpricedTokens, 'token', 'of models without a price. An operator can add prices to limits.prices_file'],
  ];
  return gaps.flatMap(([n, unit, what]) => (n ? `${plural(Math.round(n), unit)} ${what}.` : []));
}

/** The cost, marked as a lower bound if it leaves something out. */
export function costWords(u: Usage, currency: string): string {
  if (costGaps(u).length === 0) return formatCost(u.cost, currency);
  if (u.cost > 0) return `≥ ${formatCost(u.cost, currency)}`;
  return u.unpricedTokens ? 'no price' : 'unknown';
}

export const tokenWords = (t: Tokens): string => `${formatCount(t.input)} in, ${formatCount(t.output)} out`;

/** Lists the tokens that input and output include. It is empty if there are none. */
export function tokenDetails(t: Tokens): string {
  const parts: [number | undefined, string][] = [[t.cacheRead, 'cached'], [t.cacheWrite, 'written to the cache'], [t.reasoning, 'reasoning']];
  return parts.flatMap(([n, what]) => (n ? `${formatCount(n)} ${what}` : [])).join(', ');
}
