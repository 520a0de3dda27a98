import { Unreadable } from './loose';

/** Decodes a file as UTF-8, or as the UTF-16 that PowerShell writes. */
export function decode(bytes: Uint8Array): string {
  const little = (bytes[0] === 0xff && bytes[1] === 0xfe) || (bytes[0] !== 0 && bytes[1] === 0);
  const big = (bytes[0] === 0xfe && bytes[1] === 0xff) || (bytes[0] === 0 && bytes[1] > 0);
  return new TextDecoder(little ? 'utf-16le' : big ? 'utf-16be' : 'utf-8').decode(bytes);
}

const [quote, backslash] = [0x22, 0x5c];
const isDigit = (c: number): boolean => c >= 0x30 && c <= 0x39;

/** Yields the consecutive JSON objects and arrays in a text, whether or not they are on separate lines. Integers
 * too large for a double become strings. Throws Unreadable at the first error. */
export function* documents(text: string): Generator<unknown> {
  const line = (at: number): number => text.slice(0, at).split('\n').length;
  let depth = 0;
  let start = 0;
  let copied = 0;
  let parts: string[] = [];
  for (let i = 0; i < text.length; i++) {
    const c = text.charCodeAt(i);
    if (c === 0x7b || c === 0x5b) { // { [
      if (depth++ === 0) [start, copied, parts] = [i, i, []];
    } else if (depth === 0) {
      if (/[\s,\x1e]/.test(text[i])) continue;
      throw new Unreadable(/[\0-\x08\ufffd]/.test(text.slice(i, i + 200))
        ? 'The file is binary, such as protobuf or an archive. Export or unpack it as JSON.'
        : `Line ${line(i)} is not JSON: it begins with “${text.slice(i, i + 30).split(/[\r\n]/)[0]}”.`);
    } else if (c === 0x7d || c === 0x5d) { // } ]
      if (--depth > 0) continue;
      let value: unknown;
      try {
        value = JSON.parse(parts.join('') + text.slice(copied, i + 1));
      } catch (err) {
        throw new Unreadable(`The JSON that starts on line ${line(start)} is invalid: ${(err as Error).message}.`);
      }
      yield value;
    } else if (c === quote) {
      for (i++; i < text.length && text.charCodeAt(i) !== quote; i++) if (text.charCodeAt(i) === backslash) i++;
    } else if (isDigit(c) || c === 0x2d) {
      const from = i;
      while (isDigit(text.charCodeAt(i + 1)) || /[.eE+-]/.test(text[i + 1] ?? '')) i++;
      const number = i - from >= 15 ? text.slice(from, i + 1) : '';
      if (/^-?\d+$/.test(number) && !Number.isSafeInteger(Number(number))) {
        parts.push(text.slice(copied, from), `"${number}"`);
        copied = i + 1;
      }
    }
  }
  if (depth > 0) throw new Unreadable(`The JSON that starts on line ${line(start)} is incomplete: the file is truncated.`);
}
