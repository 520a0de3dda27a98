import { useMemo } from 'preact/hooks';
import type { ShownRange } from '../app/range';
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
}

const none: Deployment[] = [];

/** Returns the deployments in the range, oldest first, or none until they are loaded. All pages share one response. */
export function useDeployments(range: ShownRange, service?: string): Deployment[] {
  const got = useCached(`deployments ${range.name}`, range.version, (signal) =>
    getJSON<{ deployments: Deployment[] }>('api/clew/deployments', rangeParams(range), signal));
  const all = got.state === 'loaded' ? got.answer.value.deployments : none;
  return useMemo(() => (service === undefined ? all : all.filter((m) => m.service === service)), [all, service]);
}

export interface Version extends Figures {
  /** Empty for spans without a version. */
  name: string;
  first: number;
  last: number;
  /** The baseline version. Absent for the baseline itself. */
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
