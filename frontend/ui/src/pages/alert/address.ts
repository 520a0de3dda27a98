// The URL holds all of the editor's state, so that Back and a reload lose nothing:
//   id, revision         the stored rule that is edited, and its revision when the user began to change it
//   of, service, …       the subject (model/alert-subject.ts), and measure, the choice that is selected first
//   guess, watched       for an incident's alert: a first threshold, and the incident's time as since-until
//   set.threshold, …     the fields of the draft that the user has changed
//   step                 2 or 3
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { Period } from '../../api/alerts';
import { currentLocation, href, navigate, useLocation } from '../../state/router';
import { fieldPrefix, subjectParams, type Subject } from '../../model/alert-subject';
import { environmentParam } from '../../model/environments';
import { readEdits, type Draft } from './draft';

export const steps = ['What to watch', 'When to fire', 'Name and save'];

const stepOf = (query: URLSearchParams): number => Math.max(0, ['1', '2', '3'].indexOf(query.get('step') ?? ''));

const ofIncident = ['guess', 'watched'];

const paramsOf = (fields: Partial<Draft>): Record<string, string> =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [fieldPrefix + name, String(value)]));

function watchedOf(query: URLSearchParams): Period | undefined {
  const [, since, until] = /^(\d{1,13})-(\d{0,13})$/.exec(query.get('watched') ?? '') ?? [];
  return since ? { since: Number(since), until: Number(until) || undefined } : undefined;
}

/** Shows the editor with some parameters. Without a step, it replaces the current entry of the history. */
function show(params: URLSearchParams, step?: number): void {
  const { path, query } = currentLocation();
  const next = new URLSearchParams(params);
  const shown = step ?? stepOf(query);
  next.delete('step');
  if (shown > 0) next.set('step', String(shown + 1));
  navigate(href(path, next), { replace: step === undefined });
}

/** Returns what the user has entered, and the functions that change it. Each step is an entry of the browser's
 * history. An older entry lacks the later input, so it is overwritten when the user walks back to it. */
export function useEntered(revision?: number) {
  const { path, query } = useLocation();
  const entered = useRef(query);
  useLayoutEffect(() => {
    const restore = (): void => {
      const to = currentLocation();
      const isSame = (name: string): boolean => to.query.get(name) === entered.current.get(name);
      if (to.path === path && isSame('id') && isSame(environmentParam)) show(entered.current);
    };
    window.addEventListener('popstate', restore);
    return () => window.removeEventListener('popstate', restore);
  }, [path]);

  const put = (values: Record<string, string>, removed: string[] = []): void => {
    const kept = [...entered.current].filter(([name]) => !Object.hasOwn(values, name) && !removed.includes(name));
    entered.current = new URLSearchParams([...kept, ...Object.entries(values)]);
    if (revision && !entered.current.has('revision')) entered.current.set('revision', String(revision));
    show(entered.current);
  };
  const params = entered.current;
  return {
    params,
    // A reload fetches the rule again, and must not hide that somebody else has saved it.
    revision: Number(params.get('revision')) || revision,
    step: stepOf(query),
    watched: watchedOf(params),
    edits: readEdits((name) => params.get(fieldPrefix + name)),
    change: (fields: Partial<Draft>): void => put(paramsOf(fields)),
    /** Selects another measure of a new rule, for which the values are proposed anew. */
    choose: ({ threshold: _, ...fields }: Partial<Draft>): void => put(paramsOf(fields), [...ofIncident, `${fieldPrefix}threshold`, `${fieldPrefix}window`]),
    setSubject: (s: Subject): void => put(subjectParams(s), ['serviceNamespace', 'operation', 'kind', 'role', ...ofIncident]),
    go: (to: number): void => show(entered.current, to),
  };
}
