import { getJSON, type Answer } from './http';

export interface Objective {
  name: string;
  service: string;
  /** An exact span name. normalizedOperation is an operation. */
  operation?: string;
  normalizedOperation?: string;
  environment?: string;
  /** For example, that sampled spans count only once. */
  warnings?: string[];
  /** The target fraction of good calls. */
  target: number;
  fasterThanSeconds?: number;
  /** "30d". */
  window: string;
  alerts: { state: string }[] | null;
  /** The remaining error budget: 1 is all of it, and below 0 means that the SLO is missed. Absent until the first
   * evaluation. */
  budgetLeft?: number;
  kinds?: string[];
  ignoreErrors?: boolean;
  /** The end of all windows, in RFC 3339. */
  until?: string;
  total?: ObjectiveWindow;
  windows?: ObjectiveWindow[];
}

export interface ObjectiveWindow {
  window: string;
  from: string;
  calls: number;
  failed: number;
  slow: number;
  burnRate: number;
  incomplete?: string;
}

/** The objectives of the tenant's rules. */
export async function getObjectives(signal?: AbortSignal): Promise<Answer<Objective[]>> {
  const a = await getJSON<{ data: { objectives: Objective[] } }>('prometheus/api/v1/objectives', {}, signal);
  return { ...a, value: a.value.data.objectives };
}
