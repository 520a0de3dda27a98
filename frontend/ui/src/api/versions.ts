import { useMemo } from 'preact/hooks';
import { severalEnvironments } from '../app/environments';
import type { ShownRange } from '../app/range';
import { useStore } from '../app/store';
import { serviceParams, type ServiceID } from '../model/services';
import { rangeParams } from '../model/time-range';
import type { Estimate, Figures } from './graph';
import { getJSON, type Answer } from './http';
import type { Change } from './services';
import { useCached } from './use-cached';

/** A deployment of a new version. at is in Unix milliseconds. */
export interface Deployment {
  at: number;
  service: string;
  version: string;
  /** Absent if the page shows one environment, or if the spans name none. */
  environment?: string;
}

/** Names the version of a deployment, and its environment if that needs saying. */
export const deployedWords = (m: Deployment): string => (m.environment ? `${m.version} in ${m.environment}` : m.version);

export const getDeployments = (range: { from: number; to: number }, signal: AbortSignal, params: Record<string, string> = {}): Promise<Answer<{ deployments: Deployment[] }>> =>
  getJSON('api/clew/deployments', { ...rangeParams(range), ...params }, signal);

const none: Deployment[] = [];

/** Returns the deployments in the range, oldest first, or none until they are loaded. All pages share one response. */
export function useDeployments(range: ShownRange, service?: string): Deployment[] {
  const got = useCached(`deployments ${range.name}`, range.version, (signal) => getDeployments(range, signal));
  const all = got.state === 'loaded' ? got.answer.value.deployments : none;
  const several = useStore(severalEnvironments);
  return useMemo(() => {
    const own = all.filter((m) => service === undefined || m.service === service);
    return several ? own : own.map((m) => ({ ...m, environment: undefined }));
  }, [all, service, several]);
}

export interface Version extends Figures {
  /** Empty for spans without a version. */
  name: string;
  /** Absent if the request selects an environment, or if the spans name none. */
  environment?: string;
  first: number;
  last: number;
  /** The version that this one has replaced. Absent for the oldest. */
  against?: string;
  differences: (Change & { name: string; kind: string })[];
}

export interface Versions extends Estimate {
  versions: Version[];
  start: number;
  end: number;
  step: number;
  shortened?: boolean;
  omitted?: number;
}

export const getVersions = (range: ShownRange, service: ServiceID, signal?: AbortSignal): Promise<Answer<Versions>> =>
  getJSON<Versions>('api/clew/versions', { ...rangeParams(range), ...serviceParams(service) }, signal);
