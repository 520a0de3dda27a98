/** Normalizes a trace ID to 32 lower-case digits, or returns null if it is invalid. Short IDs are padded, because
 * old clients omit leading zeros. */
export function parseTraceID(text: string): string | null {
  const id = text.trim().toLowerCase().replace(/^0x/, '');
  if (!/^[0-9a-f]{1,32}$/.test(id) || /^0+$/.test(id)) return null;
  return id.padStart(32, '0');
}

export const isSpanID = (text: string): boolean => /^[0-9a-f]{16}$/i.test(text);
