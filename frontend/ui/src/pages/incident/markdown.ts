import { href } from '../../state/router';
import type { Link } from '../../components/overview/finding-links';
import type { Incident } from '../../model/answers';
import { formatSeconds } from '../../model/figures';
import { endOf } from '../../model/incidents';
import { codeBlock, inlineCode } from '../../model/markdown';
import { formatChange, operationName } from '../breakdown/parts';
import type { Path } from '../breakdown/tree';
import { caveatsOf, quotesOf, type Fact } from './facts';
import { failureWords } from './failures';
import type { Moment } from './timeline';

/** A reader may be in any time zone. */
const utc = (ms: number): string => `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

const item = (text: string, subject?: string): string => `- ${text}${subject ? ` ${inlineCode(subject)}` : ''}`;

const section = (heading: string, lines: string[]): string[] => (lines.length > 0 ? [`### ${heading}`, lines.join('\n')] : []);

/** Returns an incident as Markdown. All text from spans and users is in code. */
export function markdownOf(i: Incident, facts: Fact[], moments: Moment[], changes: Path[], links: Link[]): string {
  const f = i.finding;
  const end = endOf(i);
  // The address has neither the reader's time range nor their environment.
  const address = (id: string): string => href(`/incident/${encodeURIComponent(id)}`, new URLSearchParams({ environment: '', ...(i.tenant && { tenant: i.tenant }) }));
  const change = (p: Path): string =>
    item(f.kind === 'errors' ? `${failureWords(p)} in` : `${formatChange(p.change)} per request (now ${formatSeconds(p.selection?.critical ?? 0)}) in`, `${p.service} ${operationName(p)}`);
  return [
    `## ${inlineCode(f.title)}`,
    `[Incident](${address(i.id)}), ${f.severity}, ${end ? `from ${utc(i.since)} to ${utc(end)}` : `ongoing since ${utc(i.since)}`}`,
    ...(f.lines ? [[item('Impact:', f.lines.impact), item('Cause:', f.lines.cause), item('Evidence:', f.lines.evidence)].join('\n')] : []),
    ...caveatsOf(i),
    ...(f.summary ? section('Details', [inlineCode(f.summary)]) : []),
    ...section('Numbers', facts.map((fact) => item(`${fact.name}:${fact.value ? ` ${fact.value}` : ''}`, fact.subject))),
    ...quotesOf(f).flatMap(([heading, text]) => section(heading, [codeBlock(text)])),
    ...section('Timeline', moments.map((m) => item(`${utc(m.at)}: ${m.what}${m.link ? ` [${m.link.text}](${address(m.link.id)})` : ''}`, m.subject))),
    ...section('Call paths that differ', changes.map(change)),
    ...section('Links', links.map((l) => `- [${l.text}](${l.to})`)),
  ].join('\n\n') + '\n';
}
