import { useMemo } from 'preact/hooks';
import { severalEnvironments } from '../state/environments';
import { useRange, type ShownRange } from '../state/range';
import { useStore } from '../state/store';
import { earlierEnd, keptSince, type Check, type Release } from '../model/release';
import type * as api from '../model/schema';
import { serviceParams, type ServiceID } from '../model/services';
import { rangeParams, type TimeRange } from '../model/time-range';
import { getJSON, type Answer } from './http';
import { useCached } from './use-cached';

export type Deployment = api.ServicemapMark;

/** Names the version of a deployment, and its environment if that needs saying. */
export const deployedWords = (m: Deployment): string => (m.environment ? `${m.version} in ${m.environment}` : m.version);

export const getDeployments = (range: { from: number; to: number }, signal: AbortSignal, params: Record<string, string> = {}): Promise<Answer<api.DeploymentsResponse>> =>
  getJSON('api/clew/deployments', { ...rangeParams(range), ...params }, signal);

const none: Deployment[] = [];

/** Returns the deployments in the range, oldest first, or none until they are loaded. */
export function useDeployments(range: ShownRange, service?: string): Deployment[] {
  const got = useCached(`deployments ${range.name} of ${service ?? ''}`, range.version, (signal) => getDeployments(range, signal, service ? { service } : {}));
  const all = got.state === 'loaded' ? got.answer.value.deployments : none;
  const several = useStore(severalEnvironments);
  return useMemo(() => {
    const own = all.filter((m) => service === undefined || m.service === service);
    return several ? own : own.map((m) => ({ ...m, environment: undefined }));
  }, [all, service, several]);
}

export type Version = Versions['versions'][number];
export type Versions = api.VersionsResponse;

export const getVersions = (range: ShownRange, service: ServiceID, signal?: AbortSignal): Promise<Answer<Versions>> =>
  getJSON<Versions>('api/clew/versions', { ...rangeParams(range), ...serviceParams(service), check: 'false' }, signal);

let queue: Promise<unknown> = Promise.resolve();

function inTurn<T>(get: () => Promise<T>): Promise<T> {
  const answer = queue.then(get);
  queue = answer.catch(() => {});
  return answer;
}

/** Loads the release check at the end of a range, or null without a release. All pages share an answer for a while. A
 * check reads spans, so the many of a list wait for each other. */
export function useCheck(of: Release | undefined, range: TimeRange, isOneOfMany = false) {
  const kept = keptSince(of, Number(useRange().version));
  const earlier = of && earlierEnd(of, range);
  const { environment, baseline } = of ?? {};
  const params = of && { ...serviceParams(of.service), version: of.version, ...(environment && { environment }), ...(baseline && { baseline }) };
  const end = earlier ?? range.to;
  const isNow = !earlier && Boolean(range.lookback);
  return useCached<Check | null>(`check ${JSON.stringify(params)} ${isNow || end}`, String(kept), async (signal) => {
    if (!params) return { value: null, incomplete: null };
    const get = () => getJSON<Check>('api/clew/check', { ...params, past: 'true', end: new Date(end).toISOString() }, signal);
    const { value } = await (isOneOfMany ? inTurn(get) : get());
    // The reasons say what could not be read.
    return { value: earlier ? { ...value, past: true } : value, incomplete: null };
  });
}
