import type * as api from '../model/schema';
import { getJSON, type Answer } from './http';

export type CustomerList = api.CustomersResponse;
export type Customer = CustomerList['customers'][number];

/** The longest list that the server returns. */
export const mostCustomers = 100_000;

/** Lists the customers of the service, the SLO or the incident that some parameters name. */
export const getCustomers = (of: Record<string, string>, limit: number, signal?: AbortSignal): Promise<Answer<CustomerList>> =>
  getJSON('api/clew/customers', { ...of, limit: String(limit), queries: 'false' }, signal);
