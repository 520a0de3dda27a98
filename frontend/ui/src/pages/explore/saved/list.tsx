import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { IconButton } from '../../../components/icon-button';
import { formatAgo } from '../../../model/format';
import type { KeptQuery } from './history';

interface Props<Q> {
  title: string;
  queries: Q[];
  onPick: (query: string) => void;
  /** Absent if the user may not delete queries. */
  onRemove?: (q: Q) => void;
  /** The label of the confirmation button for a deletion. */
  confirm?: string;
  aside?: ComponentChildren;
  /** Shown if there are no queries. */
  children: ComponentChildren;
}

/** One of the lists of queries. */
export function QueryList<Q extends KeptQuery & { by?: string }>({ title, queries, onPick, onRemove, confirm, aside, children }: Props<Q>) {
  const [asked, setAsked] = useState<Q | null>(null);
  return (
    <section class="saved-list" aria-label={title}>
      <div class="saved-list-head"><h2>{title}</h2>{aside}</div>
      {queries.length === 0 ? <p class="quiet">{children}</p> : (
        <ul>
          {queries.map((q) => (
            <li key={q.name}>
              <button type="button" class="saved-pick" title={q.query} onClick={() => onPick(q.query)}>
                {q.name !== q.query && <bdi class="saved-name">{q.name}</bdi>}
                <code>{q.query}</code>
                <span class="saved-when">{q.by && <><bdi>{q.by}</bdi>, </>}{formatAgo(BigInt(Math.round(q.at)) * 1_000_000n)}</span>
              </button>
              {onRemove && (
                <IconButton icon="close" label={asked === q ? `Keep ${q.name}` : `Delete ${q.name}`}
                  onClick={() => (confirm ? setAsked(asked === q ? null : q) : onRemove(q))} />
              )}
              {onRemove && asked === q && <button type="button" class="button bad" onClick={() => onRemove(q)}>{confirm}</button>}
            </li>
          ))}
        </ul>
      )}
    </section>
  );
}
