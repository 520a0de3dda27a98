import { useMemo } from 'preact/hooks';
import type { ShownRange } from '../app/range';
import { rangeParams } from '../model/time-range';
import type { Figures } from './graph';
import { getJSON, type Answer } from './http';
import type { Change } from './services';
import { useKept } from './use-kept';

/** The arrival of a version; at is in milliseconds since 1970. */
export interface VersionMark {
  at: number;
  service: string;
  version: string;
}

const none: VersionMark[] = [];

/** The versions that arrived in the range, oldest first: none while they are
 * not known. All pages share one answer. */
export function useVersionMarks(range: ShownRange, service?: string): VersionMark[] {
  const got = useKept(`deployments ${range.name}`, range.version, (signal) =>
    getJSON<{ deployments: VersionMark[] }>('api/clew/deployments', rangeParams(range), signal));
  const all = got.state === 'loaded' ? got.answer.value.deployments : none;
  return useMemo(() => (service === undefined ? all : all.filter((m) => m.service === service)), [all, service]);
}

export interface Version extends Figures {
  /** Empty for spans without one. */
  name: string;
  first: number;
  last: number;
  /** The version that it is compared with; absent for that one. */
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
