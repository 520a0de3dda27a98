import { getJSON, sendJSON, type Answer } from './http';

/** A query that the server keeps for all readers of the tenant. */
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
  /** Why not. */
  reason?: string;
}

const route = 'api/clew/queries';

export const getTeamQueries = (signal: AbortSignal): Promise<Answer<TeamQueries>> => getJSON(route, {}, signal);

/** Without replace, a name that another query has is refused with status 409. */
export const saveTeamQuery = (name: string, query: string, replace: boolean): Promise<TeamQueries> => sendJSON('PUT', route, { name, query, replace });

export const deleteTeamQuery = (id: string): Promise<TeamQueries> => sendJSON('DELETE', `${route}/${id}`);
