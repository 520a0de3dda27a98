import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';
import type * as api from './schema';

export type Timings = api.StatementsFigures;
export type Example = api.StatementsExample;
export type Endpoint = api.StatementsEndpoint;
export type Statement = api.StatementsStatement;
export type Lag = api.StatementsLag;
export type Stage = api.StatementsStage;
export type Neighbour = api.ServicemapNeighbour;
/** getDependency always asks for the charts. */
export type Dependency = api.StatementsResponse & Required<Pick<api.StatementsResponse, 'charts'>>;
export type Dependencies = api.DependenciesResponse & { node?: undefined };

export const getDependency = (range: { from: number; to: number }, name: string, kind: string, signal?: AbortSignal): Promise<Answer<Dependency | Dependencies>> =>
  getJSON('api/clew/statements', { ...rangeParams(range), name, kind, lines: 'true', limit: '100' }, signal);
