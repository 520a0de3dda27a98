import type { OTLPKeyValue } from '../api/otlp';
import { mainRoot, nameOf, serviceOf, type Trace } from './trace';
import { textOf } from './values';

// The server reads and checks the patterns (storage/linkpattern); here they get their values.

interface Step {
  name: string;
  number?: number;
  text?: string;
}

/** A text, or a placeholder with its name. */
interface Part {
  text?: string;
  name?: string;
  steps?: Step[];
  place?: 'host' | 'path' | 'query';
}

export interface LinkPattern {
  text: Part[];
  address: Part[];
}

export interface LinkPatterns {
  trace: LinkPattern[];
  span: LinkPattern[];
}

export interface PatternLink {
  text: string;
  href: string;
  /** The first attribute in its address, beside which it stands too. */
  attribute: string | undefined;
}

const ownName = /^(trace\.)?(traceID|traceName|startTime|endTime|duration)$|^span(ID|Name)$/;

/** The links of span i, or with -1 of the trace, whose attributes are those of its root.
 * Attributes are looked for in near, then in the span, then in its resource. shift is
 * by how much the span was moved: logs have the clock of their host. */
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
      return []; // a value is missing, or does not fit its place
    }
  });
}

/** A value for its place. Throws if it cannot stand there. */
function put({ steps = [], place }: Part, raw: string): string {
  if (raw === '') throw new RangeError('no value');
  const value = steps.reduce(step, raw);
  if (!place) return value;
  if (place === 'host' && !/^[a-z0-9-]+(\.[a-z0-9-]+)*$/i.test(value)) throw new RangeError('no part of a host');
  const segments = steps.some((s) => s.name === 'path') ? value.split('/').filter(Boolean) : [value];
  if (place === 'path' && segments.some((s) => s === '.' || s === '..')) throw new RangeError('leaves its folder');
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
    default: throw new RangeError(`no step ${s.name}`);
  }
}
