import type { Cause, Finding } from '../../api/findings';
import { formatPercent } from '../../model/figures';

interface Props {
  finding: Finding;
  /** Describes the affected calls, as "slow" does. */
  word: string;
  /** Says why the causes are not known yet. It is empty once they are. */
  pending: string;
}

/** What the affected calls of a finding have in common. It claims nothing if their attributes were not compared. */
export function Causes({ finding: f, word, pending }: Props) {
  if (f.causes?.length) return <ul class="causes">{f.causes.slice(0, 2).map((c) => <Shared key={c.condition} cause={c} word={word} />)}</ul>;
  const text = pending || (f.attributesCompared && `No attribute distinguishes the ${word} calls from the others.`);
  return text ? <p class="quiet">{text}</p> : null;
}

function Shared({ cause: c, word }: { cause: Cause; word: string }) {
  return (
    <li>
      <span class="cause-bars" aria-hidden="true"><i style={{ width: `${c.affected * 100}%` }} /><i style={{ width: `${c.others * 100}%` }} /></span>
      <span>
        {formatPercent(c.affected)} of the {word} calls have <b><bdi>{c.attribute.replace(/^(resource|span|event)\./, '')}</bdi> <bdi>{c.value}</bdi></b>, others {formatPercent(c.others)}.
      </span>
    </li>
  );
}
