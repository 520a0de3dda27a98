// JSON from a file is unvalidated. These helpers extract values of the expected type from it.

export type Fields = Record<string, unknown>;

/** An error that tells the user why a file cannot be read. */
export class Unreadable extends Error {}

export const isFields = (v: unknown): v is Fields => typeof v === 'object' && v !== null && !Array.isArray(v);

export const fields = (v: unknown): Fields => (isFields(v) ? v : {});

export const objects = (v: unknown): Fields[] => (Array.isArray(v) ? v.filter(isFields) : []);

export const text = (v: unknown): string => (v === undefined || v === null ? '' : typeof v === 'object' ? JSON.stringify(v) : String(v));

/** Converts a time or duration in the given unit to nanoseconds. Returns 0 if it is invalid. */
export function nanos(v: unknown, unit: number): bigint {
  const n = /^\d{1,20}$/.test(text(v)) ? BigInt(text(v)) * BigInt(unit) : Number(v) > 0 && Number(v) < 2 ** 64 ? BigInt(Math.round(Number(v) * unit)) : 0n;
  return n < 2n ** 64n ? n : 0n;
}

/** Converts a hexadecimal or base64 ID of the given size to lower-case hexadecimal. Returns '' if it is invalid. */
export function id(v: unknown, bytes: 8 | 16): string {
  let digits = text(v).trim().replace(/^0x(?=[0-9a-f]+$)/i, '');
  if (digits.length === Math.ceil(bytes / 3) * 4 && /^[\w+/-]+={1,2}$/.test(digits)) {
    digits = [...atob(digits.replaceAll('-', '+').replaceAll('_', '/'))].map((c) => c.charCodeAt(0).toString(16).padStart(2, '0')).join('');
  }
  return /^[0-9a-f]+$/i.test(digits) && digits.length <= 2 * bytes && /[^0]/.test(digits) ? digits.toLowerCase().padStart(2 * bytes, '0') : '';
}

const kinds = ['unspecified', 'internal', 'server', 'client', 'producer', 'consumer'];
const statuses = ['unset', 'ok', 'error'];

const numbered = (names: string[], v: unknown): number =>
  Math.max(0, names.findIndex((name, n) => text(v) === String(n) || text(v).toLowerCase().endsWith(name)));

/** OTLP's number for 2, "server" or "SPAN_KIND_SERVER". */
export const kind = (v: unknown): number => numbered(kinds, v);

export const statusCode = (v: unknown): number => numbered(statuses, v);
