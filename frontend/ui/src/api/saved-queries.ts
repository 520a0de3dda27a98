import { getJSON, sendJSON, type Answer } from './http';

/** A saved query that the server stores for all users of the tenant. */
export interface TeamQuery {
  id: string;
  name: string;
  query: string;
  /** Who saved it; missing without a gateway. */
  by?: string;
  at: number;
}

export interface TeamQueries {
  queries: TeamQuery[];
  maySave: boolean;
  /** Why the user cannot save queries. */
  reason?: string;
}

const route = 'api/clew/queries';

export const getTeamQueries = (signal: AbortSignal): Promise<Answer<TeamQueries>> => getJSON(route, {}, signal);

/** Saves a team query. Unless replace is set, an existing name fails with status 409. */
export const saveTeamQuery = (name: string, query: string, replace: boolean): Promise<TeamQueries> => sendJSON('PUT', route, { name, query, replace });

export const deleteTeamQuery = (id: string): Promise<TeamQueries> => sendJSON('DELETE', `${route}/${id}`);
