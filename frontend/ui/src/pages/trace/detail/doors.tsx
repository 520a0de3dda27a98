import type { ComponentChildren } from 'preact';
import { getNamesOfSpan } from '../../../api/spans';
import { useAnswer } from '../../../api/use-answer';
import { useRange } from '../../../state/range';
import { subjectHref } from '../../../components/doors';
import { serviceSubject, type Subject, type Tab } from '../../../model/subject';
import { rangeWith } from './explore-link';

/** How long a span must stay selected before its names are asked for, in milliseconds. Keys move through many. */
const rest = 120;

interface Props {
  trace: string;
  span: string;
  service: string;
  name: string;
  /** The start of the span, in milliseconds. */
  at: number;
  /** Further links. Those that have to be loaded follow them. */
  children: ComponentChildren;
}

/** Links from a span to the pages that count it. They keep the time range, unless the span is outside it. */
export function SpanDoors({ trace, span, service, name, at, children }: Props) {
  const range = rangeWith(at, useRange());
  const got = useAnswer(trace + span, async (signal) => {
    await new Promise((resolve) => setTimeout(resolve, rest));
    return getNamesOfSpan(trace, span, rangeWith(at), signal);
  });
  // Without an answer, as for a span that is only in the archive, the pages find the operation by the span's name.
  const names = got.state === 'loaded' ? got.answer.value : undefined;
  const id = { name: names?.operation.service ?? service, serviceNamespace: names?.operation.serviceNamespace };
  const operation = serviceSubject(id, names?.operation.name ?? name, names?.operation.kind, names?.role);
  const link = (text: string, subject: Subject, tab?: Tab, params?: Record<string, string>) => (
    <a key={text + params?.group} href={subjectHref(subject, tab, { ...params, ...(names?.otherEnvironment && { environment: names.otherEnvironment }) }, range)}><bdi>{text}</bdi></a>
  );
  return (
    <nav class="outside-links span-doors" aria-label="Pages of this span" aria-busy={got.state === 'loading'}>
      {link('Service', serviceSubject(id))}
      {link('Operation', operation)}
      {link('Breakdown', operation, 'breakdown')}
      {children}
      {names?.dependency && link(names.dependency.name, { of: 'dependency', ...names.dependency })}
      {names?.groups?.map((group) => link('Error group', serviceSubject(id), 'errors', { group, ...(names.role === 'probe' && { probes: 'true' }) }))}
      {names?.handled?.map((group) => link('Logged exception', serviceSubject(id), 'errors', { group, handled: 'true' }))}
    </nav>
  );
}
