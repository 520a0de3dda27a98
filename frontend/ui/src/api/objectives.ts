import type * as api from '../model/schema';
import { getJSON, type Answer } from './http';

export type Objective = api.RulerObjective;
export type ObjectiveWindow = api.RulerWindow;

/** The objectives of the tenant's rules. */
export async function getObjectives(signal?: AbortSignal): Promise<Answer<Objective[]>> {
  const a = await getJSON<{ data: { objectives: Objective[] } }>('prometheus/api/v1/objectives', {}, signal);
  return { ...a, value: a.value.data.objectives };
}
