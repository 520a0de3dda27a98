import type * as api from '../model/schema';
import { getJSON, sendJSON, type Answer } from './http';

export type TeamQuery = api.SavedqueriesQuery;
/** What is saved of Explore: the query, its Group by and its selection. */
export type SavedView = Pick<TeamQuery, 'query' | 'groupBy' | 'selection'>;
export type TeamQueries = api.QueriesResponse;

const route = 'api/clew/queries';

export const getTeamQueries = (signal: AbortSignal): Promise<Answer<TeamQueries>> => getJSON(route, {}, signal);

/** Saves a team query. Unless replace is set, an existing name fails with status 409. */
export const saveTeamQuery = (name: string, view: SavedView, replace: boolean): Promise<TeamQueries> => sendJSON('PUT', route, { name, ...view, replace });

export const deleteTeamQuery = (id: string): Promise<TeamQueries> => sendJSON('DELETE', `${route}/${id}`);
