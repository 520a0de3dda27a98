import { createContext } from 'preact';
import { useContext, useMemo, useState } from 'preact/hooks';
import { useRange } from '../../../state/range';
import { href } from '../../../state/router';
import { CopyButton } from '../../../components/copy-button';
import { Icon } from '../../../components/icon';
import { layOut } from '../../../model/layout';
import type { PatternLink } from '../../../model/link-patterns';
import type { OTLPKeyValue, OTLPValue } from '../../../model/otlp';
import { sortedByKey, textOf } from '../../../model/values';
import { OutsideLinks } from '../outside-links';
import { exploreQuery, type Scope } from './explore-link';
import { LaidOutText } from './laid-out';
import { Value } from './value';

/** The span data that attribute rows need. */
export const SpanContext = createContext<{
  /** When it began, in milliseconds since 1970. */
  at: number;
  /** Returns the span's external links. Values in near take precedence over the span's attributes. */
  links: (near: OTLPKeyValue[]) => PatternLink[];
}>({ at: 0, links: () => [] });

/** The number of attributes shown initially. */
const shownAtFirst = 60;

/** Attributes with their types. Each can be copied, and searched for in all traces. Those of log
 * records have no scope, because no search sees them. */
export function Attributes({ list, scope }: { list: OTLPKeyValue[]; scope?: Scope }) {
  const [all, setAll] = useState(false);
  const links = useContext(SpanContext).links(list);
  const sorted = sortedByKey(list);
  const shown = all ? sorted : sorted.slice(0, shownAtFirst);
  return (
    <>
      <dl class="attributes">
        {shown.map((a, k) => <Attribute key={`${a.key} ${k}`} a={a} scope={scope} links={links.filter((l) => l.attribute === a.key)} />)}
      </dl>
      {shown.length < sorted.length && <button type="button" class="text-link more" onClick={() => setAll(true)}>{sorted.length - shown.length} more</button>}
    </>
  );
}

function Attribute({ a, scope, links }: { a: OTLPKeyValue; scope?: Scope; links: PatternLink[] }) {
  const text = a.value?.stringValue;
  const laid = useMemo(() => (text ? layOut(a.key, text) : null), [a]);
  const { at } = useContext(SpanContext);
  const range = useRange();
  const query = scope && exploreQuery(scope, a, at, range);
  const label = `Search for traces with this ${a.key}`;
  return (
    <div class={laid || isLong(a.value) ? 'long' : ''}>
      <dt><Key name={a.key} /></dt>
      <dd>
        {laid ? <LaidOutText laid={laid} sent={text!} /> : <Value value={a.value} />}
        {links.length > 0 && <p class="outside-links"><OutsideLinks links={links} /></p>}
        <span class="actions">
          <CopyButton what={`value of ${a.key}`} text={() => textOf(a.value)} />
          {query && <a class="icon-button" href={href('/explore', query)} aria-label={label} title={label}><Icon name="filter" /></a>}
        </span>
      </dd>
    </div>
  );
}

/** Renders a key that may wrap after its dots. */
function Key({ name }: { name: string }) {
  return <>{name.split(/(?<=[./])/).flatMap((part, k) => (k > 0 ? [<wbr key={k} />, part] : [part]))}</>;
}

/** Long text gets the whole width. */
function isLong(v: OTLPValue | undefined): boolean {
  const text = v?.stringValue;
  return text !== undefined && (text.length > 140 || text.includes('\n'));
}
