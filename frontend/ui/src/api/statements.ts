import type * as api from '../model/schema';
import { rangeParams } from '../model/time-range';
import { asOfNow } from '../model/trouble';
import { getJSON, type Answer } from './http';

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

/** The most statements that a response lists. */
export const listedStatements = 100;

/** contains narrows the list of statements. */
export async function getDependency(range: { from: number; to: number }, name: string, kind: string, signal?: AbortSignal, contains = ''): Promise<Answer<Dependency | Dependencies>> {
  const params = { ...rangeParams(range), name, kind, lines: 'true', limit: String(listedStatements), ...(contains && { contains }) };
  const got = await getJSON<Dependency | Dependencies>('api/clew/statements', params, signal);
  const d = got.value;
  const value = d.node
    ? { ...d, node: asOfNow(d.node), callers: d.callers?.map(asOfNow), consumers: d.consumers?.map(asOfNow) }
    : { ...d, dependencies: d.dependencies.map(asOfNow) };
  return { ...got, value };
}
