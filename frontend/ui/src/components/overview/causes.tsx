import type { Cause, Finding } from '../../api/findings';
import { formatPercent } from '../../model/figures';
import { attributeWords } from '../../model/incidents';
import { otherOperations } from '../../model/traceql';

interface Props {
  finding: Finding;
  /** Describes the affected calls, as "slow" does. */
  word: string;
  /** Says why the causes are not known yet. It is empty once they are. */
  pending: string;
}

/** What the affected calls of a finding have in common. */
export function Causes({ finding: f, word, pending }: Props) {
  if (f.causes?.length) return <ul class="causes">{f.causes.slice(0, 2).map((c) => <Shared key={c.attribute} cause={c} word={word} />)}</ul>;
  return pending ? <p class="quiet">{pending}</p> : null;
}

/** A value can be a whole SQL statement. */
function shorten(value: string): string {
  const letters = [...value];
  return letters.length > 120 ? `${letters.slice(0, 120).join('')}…` : value;
}

function Shared({ cause: c, word }: { cause: Cause; word: string }) {
  return (
    <li>
      <span class="cause-bars" aria-hidden="true"><i style={{ width: `${c.affected * 100}%` }} /><i style={{ width: `${c.others * 100}%` }} /></span>
      <span>
        <b title={c.condition}>{c.attribute !== 'name' && <><bdi>{attributeWords(c.attribute)}</bdi> </>}<bdi>{shorten(c.value) || '""'}</bdi></b>:{' '}
        {formatPercent(c.affected)} of {word} calls{c.operation && <> to <bdi>{c.operation === otherOperations ? 'rare operations' : c.operation}</bdi></>},{' '}
        {formatPercent(c.others).replace(' ', '\u00a0')} of {c.changed ? 'earlier calls' : 'the rest'}{c.sampled ? `, in a sample of ${c.sampled} calls` : c.minutes ? `, in a sample of ${c.minutes} minutes` : ''}.
      </span>
    </li>
  );
}
