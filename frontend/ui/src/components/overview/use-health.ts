import { useMemo } from 'preact/hooks';
import { getFiring } from '../../api/alerts';
import { getFindings } from '../../api/findings';
import { hidesIncidents, warningsOf } from '../../api/lacks';
import { getNamespaces } from '../../api/namespaces';
import { useCached } from '../../api/use-cached';
import type { ShownRange } from '../../state/range';
import { currentEnvironment } from '../../state/router';
import { withoutSlower } from '../../model/alerts';
import type { Finding } from '../../model/answers';
import { byUrgency } from '../../model/findings';
import { incidentOf, silentServices, type Known } from '../../model/health';

export type Found = ReturnType<typeof useHealth>;

/** Loads the incidents of a time range, and the alerts that fire now. Traces can change the blame and the end
 * of an incident, so every page has them read, once it is ready with its own figures. If there are too many alerts for
 * one answer, it loads those of the service. With namespaces, its lists have what their services cause or suffer from,
 * and known has all. */
export function useHealth(range: ShownRange, ready: boolean, service?: string, namespaces = '') {
  // Without an incident history both requests take seconds of CPU, for which the page's own must not compete.
  const quick = useCached(`findings ${range.name} ${namespaces}`, ready ? range.version : 'waits', async (signal) => {
    if (!ready) await new Promise(() => {});
    return getFindings(range, false, signal, namespaces);
  });
  const waits = !ready || quick.state === 'loading' || quick.stale;
  const whole = useCached(`causes ${range.name} ${namespaces}`, waits ? 'waits' : range.version, async (signal) => {
    await new Promise((resolve) => waits || setTimeout(resolve, 100));
    return getFindings(range, true, signal, namespaces);
  });
  const ruled = useCached(`firing ${JSON.stringify([service])}`, range.version, async (signal) => {
    const all = await getFiring(undefined, currentEnvironment(), signal);
    return all.value.omitted && service ? getFiring(service, currentEnvironment(), signal) : all;
  });
  const best = whole.state === 'loaded' || quick.state === 'failed' ? whole : quick;
  const preliminary = whole.state !== 'loaded';
  const value = best.state === 'loaded' ? best.answer.value : null;
  const fired = ruled.state === 'loaded' ? ruled.answer.value : null;
  const named = namespaces && [...new Set(fired?.alerts.flatMap((a) => a.services ?? [])), ...silentServices(value?.findings ?? []).map((s) => s.name)].join();
  const placed = useCached(`hidden services ${range.name} ${namespaces}`, named, async (signal) =>
    (named ? getNamespaces(range, { namespaces }, signal) : { value: null, incomplete: null }));
  const others = placed.state === 'loaded' ? placed.answer.value?.hiddenServices : undefined;
  const end = range.lookback ? Infinity : range.to;
  const lists = useMemo(() => {
    // What is dismissed stays on the Incidents page only.
    const isKept = (f: Finding): boolean => value?.reviews?.[f.incidentId ?? '']?.status !== 'dismissed';
    const kept = value?.findings.filter(isKept) ?? [];
    const open = kept.filter((f) => !f.until).sort(byUrgency);
    const ended = kept.filter((f) => f.until);
    const list = [...open, ...ended];
    const all = withoutSlower(fired?.alerts ?? [], (a) => a.since).toSorted((a, b) => Number(Boolean(a.mutes)) - Number(Boolean(b.mutes)));
    const alerts = all.filter((a) => !a.services?.every((name) => others?.includes(name)) || incidentOf(a, open));
    const silent = silentServices(open).filter((s) => !others?.includes(s.name));
    const elsewhere = value?.elsewhere?.filter(isKept) ?? [];
    const known: Known = { open: [...open, ...elsewhere], ended, silent, preliminary, firing: all.filter((a) => a.since < end) };
    return { list, open, alerts, known, hidden: { incidents: value?.hidden, alerts: all.length - alerts.length } };
  }, [value, fired, end, others, preliminary]);
  return { best, whole, ruled, value, omitted: fired?.omitted ?? 0, ...lists };
}

/** Reports whether nothing is wrong, by answers that are present and complete. */
export function isCalm({ whole, ruled, known, hidden }: Found): boolean {
  if (whole.state !== 'loaded' || ruled.state !== 'loaded' || [whole, ruled].some((got) => got.stale || got.outdated)) return false;
  const isComplete = !whole.answer.incomplete && !warningsOf(whole.answer.value).some(hidesIncidents);
  return isComplete && !hidden.incidents && !hidden.alerts && known.open.length + known.firing.length === 0;
}
