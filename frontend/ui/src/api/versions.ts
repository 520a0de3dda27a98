import { useMemo } from 'preact/hooks';
import type { ShownRange } from '../app/range';
import { rangeParams } from '../model/time-range';
import type { Figures } from './graph';
import { getJSON, type Answer } from './http';
import type { Change } from './services';
import { useKept } from './use-kept';

/** A deployment of a new version. at is in Unix milliseconds. */
export interface VersionMark {
  at: number;
  service: string;
  version: string;
}

const none: VersionMark[] = [];

/** Returns the deployments in the range, oldest first, or none until they are loaded. All pages share one response. */
export function useVersionMarks(range: ShownRange, service?: string): VersionMark[] {
  const got = useKept(`deployments ${range.name}`, range.version, (signal) =>
    getJSON<{ deployments: VersionMark[] }>('api/clew/deployments', rangeParams(range), signal));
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

export interface Versions {
  versions: Version[];
  start: number;
  end: number;
  step: number;
  shortened?: boolean;
  omitted?: number;
}

export const getVersions = (range: ShownRange, service: string, signal?: AbortSignal): Promise<Answer<Versions>> =>
  getJSON<Versions>('api/clew/versions', { ...rangeParams(range), service }, signal);
