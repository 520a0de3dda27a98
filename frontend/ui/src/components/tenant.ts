// What the tenant's spans decide about the default views.
import { useEffect, useRef } from 'preact/hooks';
import { getEnvironments, type Environments } from '../api/environments';
import { useAnswer } from '../api/use-answer';
import { noEnvironment } from '../model/environments';
import { readRange, suitedLookback } from '../model/time-range';
import { severalEnvironments } from '../state/environments';
import { useChosenRange, useRange, usualLookback } from '../state/range';
import { createStore } from '../state/store';

/** True if the time range has spans of Clew itself. */
export const hidesOwnService = createStore(false);

/** The busiest environments of the time range. It is null until they are known. */
export const environmentsWithSpans = createStore<string[] | null>(null);

/** False while the first page waits for these defaults, so that it is not drawn twice. */
export const tenantKnown = createStore(false);

/** How long that page waits at most, in milliseconds. */
const patience = 1000;

/** Loads the environments of the time range, and keeps the defaults up to date. The shell calls it once. */
export function useTenant(): Environments {
  const { version, to } = useRange();
  const chosen = useChosenRange();
  // A shorter default range is derived from the answer for the usual one, and has the same spans.
  const got = useAnswer(`${version} ${chosen?.name}`, async (signal) => {
    const answer = await getEnvironments(chosen ?? readRange(new URLSearchParams(), to), '', signal);
    const { environments, ownSpans, since } = answer.value;
    severalEnvironments.set(environments.filter((e) => e.name !== noEnvironment).length > 1);
    environmentsWithSpans.set(environments.map((e) => e.name));
    hidesOwnService.set(Boolean(ownSpans));
    if (!chosen) usualLookback.set(suitedLookback(answer.incomplete ? undefined : since, to));
    return answer;
  });
  const loading = got.state === 'loading';
  useEffect(() => {
    const timer = setTimeout(() => tenantKnown.set(true), loading ? patience : 0);
    return () => clearTimeout(timer);
  }, [loading]);
  // The last list stays while the next one loads, so that the picker keeps its place and the focus.
  const known = useRef<Environments>({ environments: [] });
  if (got.state === 'loaded') known.current = got.answer.value;
  return known.current;
}
