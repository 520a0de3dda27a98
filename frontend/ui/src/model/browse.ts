// Changes a search when the user keeps or excludes a value of an attribute.
import { otherSpans } from './own-service';
import { checkForm, timeOf, type SearchForm } from './search-form';
import { formOfTraceQL } from './search-traceql';
import type { SummaryQuery } from './summaries';
import { spanset } from './traceql';
import { conditionsOf, narrow, queryParts, without } from './traceql-query';
import { spell, splitAt, words } from './traceql-tokens';

/** Returns the search for the same spans as pasted text has found. traceQL is what that text was read as. */
export const searchOfPasted = (form: SearchForm, traceQL: string): SearchForm => ({ ...formOfTraceQL(traceQL), ...timeOf(form), limit: form.limit });

/** Narrows a query to the spans that meet a condition. */
export const keeping = (q: string, condition: string): string => narrow(queryParts(q).spans, spanset(condition));

/** The stage that keeps a trace only if a condition holds for all of its selected spans, or for none. */
const allAgree = (condition: string): string => `count_distinct(${condition}) = 1`;

/** Narrows a query to the traces in which no selected span meets a condition. Leaving out only those spans would keep
 * nearly every trace in the list, for its other spans. */
export function excluding(q: string, condition: string): string {
  const not = without(condition);
  return [queryParts(q).spans, allAgree(not), spanset(not)].join(' | ');
}

/** Returns the conditions that keeping and excluding may have added, each with the query that lacks it. */
export function removable(q: string): { condition: string; rest: string }[] {
  const stages = splitAt(words(queryParts(q).spans), '|').map(spell);
  const conditions = new Set(stages.flatMap((stage) => conditionsOf(stage) ?? []));
  const lacking = (condition: string): string => {
    const [first, ...later] = stages.filter((stage) => stage !== allAgree(condition)).map((stage) => {
      const others = conditionsOf(stage)?.filter((other) => other !== condition);
      return others ? spanset(...others) : stage;
    });
    const rest = [first, ...later.filter((stage) => stage !== spanset())].join(' | ');
    return rest === spanset() || rest === otherSpans ? '' : rest;
  };
  return [...conditions].filter((condition) => spanset(condition) !== otherSpans).map((condition) => ({ condition, rest: lacking(condition) }));
}

/** A common start of this many characters leaves no room in the panel for what tells values apart. */
const longestCommonStart = 16;

/** Replaces the long common start of some values, such as the host of URLs, by an ellipsis. */
export function withoutCommonStart(values: string[]): string[] {
  const [first] = values;
  const separators = values.length > 1 ? [...first.matchAll(/[/.: -]/g)].map((m) => m.index) : [];
  const cut = separators.findLast((at) => values.every((v) => v.startsWith(first.slice(0, at + 1)))) ?? 0;
  return cut < longestCommonStart ? values : values.map((v) => `…${v.slice(cut).replace(/^\./, '')}`);
}

interface Listed {
  list: { start: bigint; duration: number }[];
  more: boolean;
  /** The time of the search, in milliseconds. */
  at: number;
}

/** Returns the query for the spans behind a list. If the list has all traces, only their time needs to be read. */
export function countedQuery(form: SearchForm, { list, more, at }: Listed): SummaryQuery {
  const query = checkForm(form, at).query!;
  // startMax is included, and a millisecond more than a day would be counted only in part.
  const startMax = query.startMax ?? at - 1;
  if (more) return { ...query, startMax };
  const starts = list.map((t) => Number(t.start / 1_000_000n));
  const ends = list.map((t, i) => starts[i] + Math.ceil(t.duration / 1e6) + 1);
  const startMin = Math.max(query.startMin, Math.min(startMax, ...starts) - 1);
  return { ...query, startMin, startMax: Math.max(startMin, Math.min(startMax, Math.max(...ends))) };
}
