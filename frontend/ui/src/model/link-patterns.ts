import type { OTLPKeyValue } from './otlp';
import type * as api from './schema';
import { mainRoot, nameOf, serviceOf, type Trace } from './trace';
import { textOf } from './values';

// The server parses and validates link patterns (storage/tenant/linkpattern). This file fills in their placeholders.

type Step = api.LinkpatternStep;
type Part = api.LinkpatternPart;
export type LinkPattern = api.LinkpatternPattern;
export type LinkPatterns = api.LinksResponse;

export interface PatternLink {
  text: string;
  href: string;
  /** The first attribute in the link's URL. The link is also shown beside that attribute. */
  attribute: string | undefined;
}

const ownName = /^(trace\.)?(traceID|traceName|startTime|endTime|duration)$|^span(ID|Name)$/;

/** Returns the links of span i, or of the trace if i is -1. A trace uses its root span's attributes. Attributes are
 * looked up in near, then the span, then its resource. shift is the span's clock skew correction, which is undone
 * because logs use their host's clock. */
export function patternLinks(patterns: LinkPattern[], t: Trace, i: number, near: OTLPKeyValue[] = [], shift = 0): PatternLink[] {
  const root = mainRoot(t);
  const span = i < 0 ? root : i;
  const value = (name: string): string => {
    if (!ownName.test(name)) {
      const lists = [near, t.spans[span].attributes ?? [], t.resources[t.resource[span]].attributes];
      return textOf(lists.flat().find((a) => a.key === name)?.value);
    }
    const [from, to] = i < 0 || name.startsWith('trace.') ? [0, t.duration] : [t.begin[i] - shift, t.end[i] - shift];
    switch (name.replace('trace.', '')) {
      case 'traceID': return t.id;
      case 'traceName': return `${serviceOf(t, root)}: ${nameOf(t, root)}`;
      case 'spanID': return t.spans[span].spanId;
      case 'spanName': return nameOf(t, span);
      case 'startTime': return String((t.start + BigInt(Math.round(from))) / 1000n);
      case 'endTime': return String((t.start + BigInt(Math.round(to)) + 999n) / 1000n);
      default: return String(Math.round((to - from) / 1000));
    }
  };
  return patterns.flatMap((p) => {
    try {
      const fill = (parts: Part[]): string => parts.map((part) => (part.name ? put(part, value(part.name)) : part.text)).join('');
      const url = new URL(fill(p.address));
      const attribute = p.address.find((part) => part.name && !ownName.test(part.name))?.name;
      return /^https?:$/.test(url.protocol) ? [{ text: fill(p.text), href: url.href, attribute }] : [];
    } catch {
      return []; // a value is missing, or is not valid in its part of the URL
    }
  });
}

/** Encodes a value for its part of the URL. Throws if the value is not valid there. */
function put({ steps = [], place }: Part, raw: string): string {
  if (raw === '') throw new RangeError('no value');
  const value = steps.reduce(step, raw);
  if (!place) return value;
  if (place === 'host' && !/^[a-z0-9-]+(\.[a-z0-9-]+)*$/i.test(value)) throw new RangeError('not valid in a host name');
  const segments = steps.some((s) => s.name === 'path') ? value.split('/').filter(Boolean) : [value];
  if (place === 'path' && segments.some((s) => s === '.' || s === '..')) throw new RangeError('escapes its directory');
  return segments.map((s) => encodeURIComponent(s).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`)).join('/');
}

function step(value: string, s: Step): string {
  switch (s.name) {
    case 'add': return String(BigInt(value) + BigInt(s.number ?? 0));
    case 'iso': return new Date(Number(BigInt(value) / 1000n)).toISOString();
    case 'seconds': return String(BigInt(value) / 1_000_000n);
    case 'millis': return String(BigInt(value) / 1000n);
    case 'nanos': return String(BigInt(value) * 1000n);
    case 'pad_start': return value.padStart(s.number ?? 0, s.text);
    case 'json': return JSON.stringify(value).slice(1, -1);
    case 'rison': return value.replace(/[!']/g, '!$&');
    case 'path': return value.replaceAll('\\', '/');
    default: throw new RangeError(`unknown step ${s.name}`);
  }
}
