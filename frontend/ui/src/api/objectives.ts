import { getJSON, type Answer } from './http';

export interface Objective {
  name: string;
  service: string;
  operation?: string;
  /** The share of calls that are to be good. */
  target: number;
  fasterThanSeconds?: number;
  /** "30d". */
  window: string;
  alerts: { state: string }[] | null;
  /** 1: all; below 0: missed. Absent until it has been evaluated. */
  budgetLeft?: number;
  windows?: { window: string; burnRate: number }[];
}

/** The objectives of the tenant's rules. */
export async function getObjectives(signal?: AbortSignal): Promise<Answer<Objective[]>> {
  const a = await getJSON<{ data: { objectives: Objective[] } }>('prometheus/api/v1/objectives', {}, signal);
  return { ...a, value: a.value.data.objectives };
}
