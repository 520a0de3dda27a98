import { useMemo } from 'preact/hooks';
import { getFiring } from '../../api/alerts';
import { getFindings } from '../../api/findings';
import { useCached } from '../../api/use-cached';
import type { ShownRange } from '../../app/range';
import { currentEnvironment } from '../../app/router';
import { withoutSlower } from '../../model/alerts';
import type { Known } from '../../model/health';

export type Found = ReturnType<typeof useHealth>;

/** Loads the incidents of a time range, and the alerts that fire now. Only cards need withCauses, and not before the
 * page has its own figures. If there are too many alerts for one answer, it loads those of the service. */
export function useHealth(range: ShownRange, withCauses = false, service?: string) {
  // The findings themselves load quickly. Their common attributes require reading spans.
  const quick = useCached(`findings ${range.name}`, range.version, (signal) => getFindings(range, false, signal));
  // The slower request waits, so that it does not compete for CPU with the page's first requests and rendering.
  const waits = !withCauses || quick.state === 'loading' || quick.stale;
  const whole = useCached(`causes ${withCauses} ${range.name}`, waits ? 'waits' : range.version, async (signal) => {
    await new Promise((resolve) => waits || setTimeout(resolve, 100));
    return getFindings(range, true, signal);
  });
  const ruled = useCached(`firing ${JSON.stringify([service])}`, range.version, async (signal) => {
    const all = await getFiring(undefined, currentEnvironment(), signal);
    return all.value.omitted && service ? getFiring(service, currentEnvironment(), signal) : all;
  });
  const best = withCauses && (whole.state === 'loaded' || quick.state === 'failed') ? whole : quick;
  const value = best.state === 'loaded' ? best.answer.value : null;
  const fired = ruled.state === 'loaded' ? ruled.answer.value : null;
  const end = range.lookback ? Infinity : range.to;
  const lists = useMemo(() => {
    // What is dismissed stays on the Incidents page only.
    const list = value?.findings.filter((f) => value.reviews?.[f.incidentId ?? '']?.status !== 'dismissed') ?? [];
    const alerts = withoutSlower(fired?.alerts ?? [], (a) => a.since);
    const known: Known = { open: list.filter((f) => !f.until), firing: alerts.filter((a) => a.since < end) };
    return { list, alerts, known };
  }, [value, fired, end]);
  return { best, whole, ruled, value, omitted: fired?.omitted ?? 0, ...lists };
}
