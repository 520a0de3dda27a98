import { useState } from 'preact/hooks';
import { APIError } from '../../../api/http';
import { deleteTeamQuery, getTeamQueries, saveTeamQuery, type SavedView, type TeamQueries } from '../../../api/saved-queries';
import { useAnswer } from '../../../api/use-answer';
import { useStore } from '../../../state/store';
import { sentence } from '../../../model/format';
import { history, maxOwn, maxQueryLength, own, type KeptQuery } from './history';
import { QueryList, viewWords } from './list';

interface Props {
  view: SavedView;
  /** Whether the selection is also limited in time, which a saved query cannot be. */
  selectsTime: boolean;
  onPick: (view: SavedView) => void;
  /** Called when the focused button has been removed. */
  onRemoved: () => void;
}

/** Lists with more than this get a filter. */
const filterAbove = 8;

const sameName = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

/** Saves the query under a name, and lists the reader's own queries, the team's, and the history. */
export function SavedPanel({ view, selectsTime, onPick, onRemoved }: Props) {
  const mine = useStore(own);
  const recent = useStore(history);
  const asked = useAnswer('team', getTeamQueries);
  const [changed, setChanged] = useState<TeamQueries | null>(null);
  const team = changed ?? (asked.state === 'loaded' ? asked.answer.value : null);
  const [typed, setTyped] = useState('');
  const [filter, setFilter] = useState('');
  const [status, setStatus] = useState({ text: '', bad: false });
  const name = typed.trim().replace(/\s+/g, ' ');
  const taken = (list: KeptQuery[] = []): boolean => list.some((q) => sameName(q.name, name));

  const refuse = (text: string): false => {
    setStatus({ text, bad: true });
    return false;
  };
  const complete = (): boolean => {
    const text = Object.values(view).join('');
    if (!text) return refuse('Write a query first, or choose a grouping.');
    if (text.length > maxQueryLength) return refuse(`A saved query has at most ${maxQueryLength} characters.`);
    return name !== '' || refuse('Give the query a name.');
  };
  const saveOwn = (): void => {
    if (!complete()) return;
    if (mine.length >= maxOwn && !taken(mine)) return void refuse(`You have ${maxOwn} queries: delete one first.`);
    const kept = own.change((list) => [...list.filter((q) => !sameName(q.name, name)), { name, ...view, at: Date.now() }].sort((a, b) => a.name.localeCompare(b.name)));
    if (!kept) return void refuse('This browser cannot store the query. It will be lost when you close the page.');
    setStatus({ text: 'Saved in this browser.', bad: false });
    setTyped('');
  };
  const changeTeam = async (change: Promise<TeamQueries>, done: string): Promise<boolean> => {
    setStatus({ text: 'Waiting for the server…', bad: false });
    try {
      setChanged(await change);
      setStatus({ text: done, bad: false });
      return true;
    } catch (err) {
      setChanged(null);
      asked.again(); // another user may have changed the list
      return refuse(err instanceof APIError ? err.message : String(err));
    }
  };
  const saveTeam = async (): Promise<void> => {
    if (complete() && await changeTeam(saveTeamQuery(name, view, taken(team?.queries)), 'Saved for the team.')) setTyped('');
  };
  const remove = (list: typeof own) => (gone: KeptQuery): void => {
    list.change((all) => all.filter((q) => q.name !== gone.name));
    onRemoved();
  };
  // The panel may be inside the query form, which Enter would submit.
  const onEnter = (act?: () => void) => (e: KeyboardEvent): void => {
    if (e.key !== 'Enter' || e.isComposing) return;
    e.preventDefault();
    act?.();
  };

  const words = filter.toLowerCase().split(/\s+/);
  const shown = <Q extends KeptQuery>(list: Q[]): Q[] => list.filter((q) => words.every((w) => `${q.name} ${q.query} ${viewWords(q)}`.toLowerCase().includes(w)));
  const none = (list: KeptQuery[], text: string): string => (list.length > 0 ? 'No query matches the filter.' : text);
  const reason = team?.reason && sentence(team.reason);
  return (
    <>
      <div class="saved-form">
        <input aria-label="Name for this query" placeholder="Name for this query" maxLength={100} dir="auto" value={typed}
          onInput={(e) => setTyped(e.currentTarget.value)} onKeyDown={onEnter(saveOwn)} />
        <button type="button" class="button" onClick={saveOwn}>{taken(mine) ? 'Replace mine' : 'Save for me'}</button>
        <button type="button" class="button" disabled={team?.maySave === false} aria-describedby={reason && 'saved-reason'} onClick={saveTeam}>
          {taken(team?.queries) ? 'Replace the team’s query' : 'Save for the team'}
        </button>
        <p class={status.bad ? 'bad' : 'quiet'} role="status">{status.text}</p>
        {selectsTime && <p class="quiet">A saved query opens in any time range, so it does not keep the times of the selection. The address of this page does.</p>}
        {reason && <p class="quiet" id="saved-reason">{reason}</p>}
        {(filter || mine.length + recent.length + (team?.queries.length ?? 0) > filterAbove) && (
          <input type="search" class="saved-filter" aria-label="Filter the queries" placeholder="Filter the queries" value={filter}
            onInput={(e) => setFilter(e.currentTarget.value)} onKeyDown={onEnter()} />
        )}
      </div>
      <QueryList title="Mine" queries={shown(mine)} onPick={onPick} onRemove={remove(own)} confirm="Delete">
        {none(mine, 'None yet. Your queries are stored in this browser.')}
      </QueryList>
      <QueryList title="Team" queries={shown(team?.queries ?? [])} onPick={onPick} confirm="Delete for all"
        onRemove={team?.maySave ? (q) => { onRemoved(); void changeTeam(deleteTeamQuery(q.id), 'Deleted.'); } : undefined}>
        {team ? none(team.queries, 'None.') : asked.state === 'failed'
          ? <>Could not load them. {asked.error.message} <button type="button" class="button" onClick={() => { onRemoved(); asked.again(); }}>Try again</button></>
          : 'Loading…'}
      </QueryList>
      <QueryList title="History" queries={shown(recent)} onPick={onPick} onRemove={remove(history)}
        aside={recent.length > 0 && <button type="button" class="saved-clear" onClick={() => { history.change(() => []); onRemoved(); }}>Clear</button>}>
        {none(recent, 'Queries that you run are listed here.')}
      </QueryList>
    </>
  );
}
