// What a count stands for. Its link carries all of that, so that the Traces tab can show the same spans.
import { capitalized, groupDigits, plural } from './format';
import { otherOutcome, type OtherOutcome } from './outcomes';
import { serviceLabel, serviceParams } from './services';
import { callsSelection, nodeSubject, selectionOf, type Subject, type TabProps } from './subject';
import { countedParam, type Counted } from './time-range';

/** The spans behind a count. */
export interface CountedSpans {
  /** Whose page lists them. */
  subject?: Subject;
  /** A whole TraceQL spanset. The default is the calls of the subject. */
  q?: string;
  /** Parameters of /api/clew/spans that select a part of the subject's spans. */
  only?: Partial<Record<(typeof narrowing)[number], string>>;
  /** Describes the spans in the plural: "calls from cart to redis". */
  what?: string;
  /** Only those that have failed. */
  failed?: boolean;
  /** Only those with another outcome. */
  outcome?: OtherOutcome;
  /** The count is an estimate even if all spans are stored. */
  about?: boolean;
  /** What was counted, if TraceQL can only come close to it. */
  unit?: keyof typeof units;
  /** The time that was counted. */
  time: Counted;
}

/** Why the counts of some things may differ from those of the spans that stand for them. */
const units = {
  traces: 'traces. These are their root spans, and a root may be missing, or have begun at another time.',
  blocks: 'spans in blocks, which is an estimate for a part of them. The newest spans are not in a block yet, and deleted ones stay there for a while.',
};

const narrowing = [
  'q', 'below', 'service', 'serviceNamespace', 'operation', 'caller', 'callerNamespace', 'callerKind', 'side', 'statement',
  'group', 'handled', 'version', 'llm', 'model', 'user', 'conversation', 'requests', 'having', 'kind', 'incoming', 'dependency', 'dependencyKind',
  'incident', 'harm', 'background', 'tenant', 'role', 'probes', 'within', 'exceptFailed',
] as const;

/** Limits the description in a link, which may be a statement or a query. */
const longestWhat = 200;

/** A count, and the time that it covers. */
export interface Claim extends Counted {
  count: number;
}

/** Returns the parameters of the Traces tab for a count. */
export function countedParams(count: number, { q, only, what, failed, outcome, about, unit, time }: CountedSpans): Record<string, string> {
  const given = Object.entries({ ...only, q, unit, outcome, what: what?.slice(0, longestWhat), failed: failed ? 'true' : undefined, about: about ? 'true' : undefined });
  return {
    ...Object.fromEntries(given.filter((e): e is [string, string] => e[1] !== undefined)),
    [countedParam]: [count, time.start, time.end].map(Math.round).join('-'),
  };
}

/** Reads the count that has led to this page. It ignores an invalid one. */
export function readClaim(query: URLSearchParams): Claim | undefined {
  const [count, start, end] = /^(\d{1,15})-(\d{1,13})-(\d{1,13})$/.exec(query.get(countedParam) ?? '')?.slice(1).map(Number) ?? [];
  return start < end ? { count, start, end } : undefined;
}

/** Reads the parameters that select other spans than the calls of the page's subject. */
export function readNarrowing(query: URLSearchParams): Record<string, string> {
  const ofSubject = query.has('name') ? ['kind', 'role', ...(query.has('service') ? [] : ['serviceNamespace', 'operation'])] : [];
  return Object.fromEntries([...query].filter(([name]) => narrowing.some((n) => n === name) && !ofSubject.includes(name)));
}

/** Returns the parameters of /api/clew/spans for the Traces tab. */
export function spansRequest({ subject }: TabProps, query: URLSearchParams): Record<string, string> {
  const { probes, within, ...only } = readNarrowing(query);
  // In the URL, role is that of the page's subject.
  if (probes) only.role = 'probe';
  // In the URL, namespaces is the state of the picker, which not every count follows.
  if (within) only.namespaces = within;
  const select = Object.keys(only).length === 0 ? callsSelection : selectionOf;
  const own: Record<string, string> = subject && !only.q ? select(subject) : {};
  // The page picks a kind for an operation that has several, but such a count is of all of them.
  if ('operation' in only && !query.has('kind')) delete own.kind;
  // An incident's page counts its requests in all environments that they pass through.
  if (only.incident) own.environment = '';
  const outcome = otherOutcome(query.get('outcome'));
  const narrow = query.get('narrow');
  return { ...own, ...only, ...(outcome && { outcome }), ...(narrow && { narrow }), failed: String(query.get('failed') === 'true'), exact: String(readClaim(query) !== undefined) };
}

type Node = Parameters<typeof nodeSubject>[0];

/** Returns the spans behind an edge of the map. */
export function edgeSpans(from: Node, to: Node, time: Counted): CountedSpans {
  const [caller, callee] = [nodeSubject(from), nodeSubject(to)];
  const nameOf = (s: Subject | undefined): string => (s?.of === 'service' ? serviceLabel(s.service) : s?.name ?? 'outside');
  const what = `${from.kind === 'queue' || to.kind === 'queue' ? 'messages' : 'calls'} from ${nameOf(caller)} to ${nameOf(callee)}`;
  if (caller?.of === 'service' && callee?.of === 'dependency') return { subject: callee, only: serviceParams(caller.service), what, time };
  if (from.kind === 'queue' && callee?.of === 'service') return { subject: caller, only: { ...serviceParams(callee.service), side: 'consumers' }, what, time };
  return { subject: callee, only: { caller: from.peer ?? from.name, callerNamespace: from.serviceNamespace, callerKind: from.kind }, what, time };
}

interface Found {
  spans: number;
  storedSpans: number;
  storedTraces: number;
  moreStored?: boolean;
  atLeast?: boolean;
  ofStored?: boolean;
  sampled?: boolean;
}

function samplingWords(found: Found): string {
  if (!found.sampled) return '';
  const stored = found.moreStored ? 'some of these spans' : `${plural(found.storedSpans, 'span')} in ${plural(found.storedTraces, 'trace')}`;
  return `Only ${stored} can be opened, because sampling or a retention rule has kept only a part. The count is an estimate from those.`;
}

/** Says which traces are listed, if there are more. */
export function listedWords(found: Found, listed: number, sort: string): string {
  if (sort !== 'slowest' || !found.ofStored) return `The ${sort} ${plural(listed, 'trace')} are listed.`;
  return `The list has the slowest of only ${plural(found.storedTraces, 'trace')}, so others may be slower.`;
}

/** Says why other spans are listed than were counted. It is empty if they are the same. */
export function differenceWords(found: Found, claim: Claim | undefined, query: URLSearchParams): string {
  const sampled = samplingWords(found);
  if (found.atLeast) return `Only some of the spans were read. Choose a shorter time range to count all. ${sampled}`.trim();
  if (!claim || claim.count === found.spans || query.has('narrow')) return sampled;
  const said = `The link said ${groupDigits(claim.count)}`;
  const unit = Object.entries(units).find(([name]) => name === query.get('unit'));
  if (unit) return `${said} ${unit[1]} ${sampled}`.trim();
  if (sampled) return `${said}. ${sampled}`;
  if (query.get('kind') === 'queue' && !query.has('group')) {
    return `${said} messages, and these are the spans that name the queue. One span can handle several messages, and a span link can lead to a message of another queue.`;
  }
  if (query.has('about')) return `${said}, which was an estimate.`;
  if (claim.count < found.spans) return `${said}. More spans have arrived since${query.has('caller') ? ', or calls were repeated: the map counts those once' : ''}.`;
  return `${said}. The others were counted when they arrived, and retention or a deletion has removed them since.`;
}

/** The words with which the pages begin to describe their counts. */
const ownWords = /^(calls|spans|messages|(failed |bad )?requests|model calls|slow calls)(,|$| (of|from|in|that|with|without) )|^[a-z ]+ of the incident$/;

/** Returns the description of a count as a heading. It may also be a name, an exception or a statement, which keep their case. */
export const headingOfCount = (what: string): string => (ownWords.test(what) ? capitalized(what) : what);
