import { sentence } from '../model/format';

/** The parsed Clew-Completeness header, which says what a response is missing. */
export interface Completeness {
  planned: number;
  failed: number;
  /** The query had no time to read the failed sources. */
  timeout?: boolean;
  /** What to narrow, if that would help. */
  advice?: string;
  /** The length of a time range that the query should have time for, such as "3d". */
  shorter?: string;
  /** Set if only parts of traces that are too large are missing. It names the limit. */
  limit?: string;
  /** Why a list has been shortened, or that it comes from a sample. The body says so, and not the header. */
  truncated?: string;
  /** The server has just started and is still replaying its WAL. */
  replaying: boolean;
  /** Retention rules have removed some of the traces. With 'only', nothing else is missing. */
  estimated?: 'only' | 'also';
}

/** Parses "incomplete; planned=5; read=4; pruned=0; failed=1; replaying". Returns null without a header, which
 * means that the response is complete. */
export function parseCompleteness(header: string | null): Completeness | null {
  if (!header) return null;
  const parts = header.split(';').map((p) => p.trim());
  const count = (name: string): number => {
    const p = parts.find((x) => x.startsWith(name + '='));
    return p ? Number(p.slice(name.length + 1)) || 0 : 0;
  };
  const estimated = parts.includes('estimated') ? (parts.length === 1 ? 'only' : 'also') : undefined;
  const advice = /\badvice="([^"]*)"/.exec(header)?.[1];
  const limit = /\blimit="([^"]*)"/.exec(header)?.[1];
  return { planned: count('planned'), failed: count('failed'), timeout: parts.includes('timeout'), advice, limit, replaying: parts.includes('replaying'), estimated };
}

/** Describes the missing data for the user. */
export const incompleteText = (c: Completeness): string => sentence(incompleteClauses(c).join('; '));

export const timeoutClause = 'the query ran out of time, so choose a shorter time range';

export function incompleteClauses(c: Completeness): string[] {
  const parts: string[] = [];
  if (c.replaying) parts.push('the server has just started and is still replaying its WAL, so recent spans may be missing');
  if (c.limit) parts.push(c.limit);
  else if (c.failed > 0 && !c.timeout) parts.push(`${c.failed} of ${c.planned} sources (blocks or ingesters) could not be read`);
  if (c.timeout) parts.push(timeoutClause);
  else if (c.advice) parts.push(`the query reached a limit, so ${c.advice}`);
  if (c.truncated) parts.push(c.truncated);
  if (parts.length === 0 && c.estimated !== 'only') parts.push('the server could not read everything');
  if (c.estimated) parts.push('retention rules have removed traces in this time range, so lists have only the traces that were kept, and counts are estimated from those');
  return parts;
}

/** Describes what a list of suggestions lacks. Returns undefined if the list is complete. */
export const listNote = (c: Completeness | null): string | undefined => (c ? `This list may be incomplete. ${incompleteText(c)}` : undefined);
