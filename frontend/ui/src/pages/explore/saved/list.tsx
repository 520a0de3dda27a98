import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { SavedView } from '../../../api/saved-queries';
import { IconButton } from '../../../components/icon-button';
import { formatAgo } from '../../../model/format';
import { selectionWords } from '../../../model/selection';
import { shortField } from '../../../model/traceql-query';
import type { KeptQuery } from './history';

/** "grouped by plan, selection: failed". It is empty for a query alone. */
export function viewWords({ groupBy, selection }: SavedView): string {
  const selected = selection && selectionWords({ spanset: selection, from: null, to: null });
  return [groupBy && `grouped by ${shortField(groupBy)}`, selected && `selection: ${selected}`].filter(Boolean).join(', ');
}

interface Props<Q> {
  title: string;
  queries: Q[];
  onPick: (view: SavedView) => void;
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
              <button type="button" class="saved-pick" title={q.query} onClick={() => onPick(q)}>
                {q.name !== q.query && <bdi class="saved-name">{q.name}</bdi>}
                <code>{q.query || 'All spans'}</code>
                {viewWords(q) && <bdi class="saved-view">{viewWords(q)}</bdi>}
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
