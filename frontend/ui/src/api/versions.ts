import { useMemo } from 'preact/hooks';
import { severalEnvironments } from '../app/environments';
import type { ShownRange } from '../app/range';
import { useStore } from '../app/store';
import { serviceParams, type ServiceID } from '../model/services';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';
import type * as api from './schema';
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

export type Version = api.ServicemapVersion;
export type Versions = api.VersionsResponse;

export const getVersions = (range: ShownRange, service: ServiceID, signal?: AbortSignal): Promise<Answer<Versions>> =>
  getJSON<Versions>('api/clew/versions', { ...rangeParams(range), ...serviceParams(service) }, signal);
