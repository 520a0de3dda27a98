import { href } from '../../state/router';
import type { Link } from '../../components/overview/finding-links';
import { lengthWords } from '../../model/alerts';
import type { Incident } from '../../model/answers';
import { formatSeconds } from '../../model/figures';
import { endOf } from '../../model/incidents';
import { codeBlock, notSaidIn, prose } from '../../model/markdown';
import { formatChange, operationName } from '../breakdown/parts';
import type { Path } from '../breakdown/tree';
import { caveatsOf, quotesOf, type Fact } from './facts';
import { failureWords } from './failures';
import type { Moment } from './timeline';

/** The URL parameter with which an incident's page leads on to one of its links, by its key. */
export const openParam = 'open';

/** A reader may be in any time zone. The date is left out if it is that of the time before. */
function utc(ms: number, before?: number): string {
  const [date, time] = new Date(ms).toISOString().split('T');
  const isSameDay = before !== undefined && new Date(before).toISOString().startsWith(date);
  return `${isSameDay ? '' : `${date} `}${time.slice(0, 5)} UTC`;
}

const list = (items: string[]): string => items.map((item) => `- ${item}`).join('\n');

const section = (heading: string, ...blocks: string[]): string[] => (blocks.some(Boolean) ? [`### ${heading}`, ...blocks.filter(Boolean)] : []);

const sentence = (...parts: (string | undefined)[]): string => parts.filter(Boolean).join(' ');

/** Returns an incident as Markdown. All text from spans and users passes prose or codeBlock. */
export function markdownOf(i: Incident, facts: Fact[], moments: Moment[], changes: Path[], links: Link[]): string {
  const f = i.finding;
  const end = endOf(i);
  // The address has neither the reader's time range nor their environment.
  const address = (id: string, key?: string): string =>
    href(`/incident/${encodeURIComponent(id)}`, new URLSearchParams({ environment: '', namespaces: '', ...(i.tenant && { tenant: i.tenant }), ...(key && { [openParam]: key }) }));
  const change = (p: Path): string => sentence(
    f.kind === 'errors' ? failureWords(p) : `${formatChange(p.change)} per request (now ${formatSeconds(p.selection?.critical ?? 0)})`, 'in', prose(`${p.service} ${operationName(p)}`),
    p.within && `under ${prose(`${p.within.service} ${operationName(p.within)}`)}`);
  const moment = (m: Moment, k: number): string =>
    sentence(`${utc(m.at, moments[k - 1]?.at)}: ${m.what}`, m.link && `[${m.link.text}](${address(m.link.id)})`, prose(m.subject ?? ''));
  const time = end ? `lasted ${lengthWords(end - i.since)}, from ${utc(i.since)} to ${utc(end, i.since)}` : `has been going on since ${utc(i.since)}`;
  const { impact = '', cause = '', evidence = '' } = f.lines ?? {};
  const details = f.lines ? notSaidIn(`${impact} ${cause} ${evidence}`, f.details ?? []).join(' ') : f.summary;
  const unsaid = facts.filter((fact) => !f.lines || !fact.isInLines);
  return `${[
    `## ${prose(f.title)}`,
    `This [${f.severity} incident](${address(i.id)}) ${time}.`,
    ...caveatsOf(i).map(prose),
    ...section('Impact', prose(impact), list(unsaid.map((fact) => sentence(`${fact.name}:`, fact.value, prose(fact.subject ?? ''))))),
    ...section('Cause', prose(`${cause} ${evidence}`), ...quotesOf(f).map(([heading, text]) => `${heading}:\n\n${codeBlock(text)}`)),
    ...section('Timeline', list(moments.map(moment))),
    ...section('Details', prose(details ?? '')),
    ...section('Call paths that differ', list(changes.map(change))),
    ...section('Links', list(links.map((l) => `[${l.text}](${l.key ? address(i.id, l.key) : l.to})`))),
  ].join('\n\n')}\n`;
}
