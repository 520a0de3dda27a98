import { getJSON, type Answer } from './http';

// These types mirror package analysis/usage. Times are Unix milliseconds, and durations are seconds.

export interface Size {
  spans: number;
  receivedBytes: number;
  storedBytes: number;
  monthlyCost?: number;
}

export type Points = Record<'received' | 'stored', number[]>;

export interface SizeRow extends Size {
  name: string;
  /** The name is a description, such as "other". */
  summary?: boolean;
  service?: string;
  serviceShare?: number;
  points?: Points;
}

export type UsageDimension = 'service' | 'namespace' | 'operation' | 'attribute';

export interface Saving {
  kind: string;
  text: string;
  storedBytes: number;
  share: number;
  monthlyCost?: number;
  effect: string;
  neededFor?: string;
  negligible?: boolean;
  /** Where the lines of config belong. */
  file: string;
  config: string;
}

export interface RetentionRow {
  kind: 'rule' | 'default' | 'unjudged' | 'rollups';
  name?: string;
  query?: string;
  /** 0 means forever. */
  retention?: number;
  share?: number;
  traces: number;
  spans: number;
  storedBytes: number;
  monthlyCost?: number;
}

export interface OpenDeletion {
  id: string;
  kind: 'traces' | 'query' | 'all';
  /** It removes one attribute, and keeps the spans. */
  redacts?: boolean;
  state: 'matching' | 'purging';
  by?: string;
  created: number;
  deadline?: number;
  traces: number;
  /** The share of the spans that has been searched. */
  searched?: number;
  step?: string;
  waitingFor?: string[];
}

export interface UsageReport {
  total: Size;
  blocks: { count: number; spans: number; bytes: number };
  sample: { blocks: number; ofBlocks: number; spans: number; ofSpans: number };
  price?: { perGBMonth: number; currency: string };
  by: Record<UsageDimension, { rows: SizeRow[]; count: number }>;
  start: number;
  step: number;
  points: Points;
  savings: Saving[];
  retention: RetentionRow[];
  deletions: OpenDeletion[];
  archive: { traces: number; storedBytes: number; monthlyCost?: number };
  logRecords?: { records: number; storedBytes: number; monthlyCost?: number };
}

export const getUsage = (params: Record<string, string>, signal: AbortSignal): Promise<Answer<UsageReport>> => getJSON('api/clew/usage', params, signal);
