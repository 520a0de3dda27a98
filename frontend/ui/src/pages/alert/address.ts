// The URL holds all of the editor's state, so that Back and a reload lose nothing:
//   id                   the stored rule that is edited
//   of, service, …       the subject (model/alert-subject.ts), and measure, the choice that is selected first
//   set.threshold, …     the fields of the draft that the user has changed
//   step                 2 or 3
import { useLayoutEffect, useState } from 'preact/hooks';
import { currentLocation, href, navigate, useLocation } from '../../app/router';
import { fieldPrefix, subjectParams, type Subject } from '../../model/alert-subject';
import { readEdits, type Draft } from './draft';

export const steps = ['What to watch', 'When to fire', 'Name and save'];

function withStep(params: URLSearchParams, step: number): URLSearchParams {
  const next = new URLSearchParams(params);
  next.delete('step');
  if (step > 0) next.set('step', String(step + 1));
  return next;
}

/** Returns what the user has entered, and the functions that change it. Each step is an entry of the browser's
 * history. An older entry lacks the later input, so it is overwritten when the user walks back to it. */
export function useEntered() {
  const { path, query } = useLocation();
  const [params, setParams] = useState(query);
  const step = Math.max(0, ['1', '2', '3'].indexOf(query.get('step') ?? ''));
  useLayoutEffect(() => {
    const whole = withStep(params, step);
    if (currentLocation().path === path && whole.toString() !== query.toString()) navigate(href(path, whole), { replace: true });
  }, [params, path, query, step]);

  const put = (values: Record<string, string>, removed: string[] = []): void => setParams((old) =>
    new URLSearchParams([...[...old].filter(([name]) => !Object.hasOwn(values, name) && !removed.includes(name)), ...Object.entries(values)]));
  return {
    params,
    step,
    edits: readEdits((name) => params.get(fieldPrefix + name)),
    change: (fields: Partial<Draft>): void => put(Object.fromEntries(Object.entries(fields).map(([name, value]) => [fieldPrefix + name, String(value)]))),
    setSubject: (s: Subject): void => put(subjectParams(s), ['serviceNamespace', 'operation', 'kind']),
    go: (to: number): void => navigate(href(path, withStep(params, to))),
  };
}
