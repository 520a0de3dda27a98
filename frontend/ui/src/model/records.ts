// The server attaches log records to their spans as events. See docs/logs.md for the attributes.
import { ending, type OTLPEvent, type OTLPKeyValue, type OTLPValue } from './otlp';
import { nameOf, serviceOf, type Trace } from './trace';
import { textOf } from './values';

export interface LogRecord {
  /** The span that shows it. */
  span: number;
  /** Whether that is only the root, because the record's own span is missing. */
  stray: boolean;
  service: string;
  /** Nanoseconds since 1970. */
  time: bigint;
  /** OTLP's severity number, or 0, and its name. */
  severity: number;
  level: string;
  /** One line that says what it is about. */
  summary: string;
  isException: boolean;
  /** Whether Clew could read no level in it. Exceptions and messages need none. */
  lacksLevel: boolean;
  /** Its body and attributes, without those that the fields above show. */
  details: OTLPKeyValue[];
  dropped: number;
}

/** The choices of the filter, each with its lowest severity number. */
export const severities = { all: 0, info: 9, warn: 13, error: 17 } as const;
export type Severity = keyof typeof severities;

const levels = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL'];
const ownKeys = new Set(['clew.log', 'clew.log.service', 'log.severity_number', 'log.severity_text']);

/** A summary has at most so many characters. */
const longest = 300;

const valueIn = (list: OTLPKeyValue[] | undefined, key: string): OTLPValue | undefined => list?.find((a) => a.key === key)?.value;

export const isRecord = (e: OTLPEvent): boolean => valueIn(e.attributes, 'clew.log') !== undefined;

/** Removes the colour codes of a terminal, and spells out the characters that would reverse the text after them. */
const plainText = (text: string): string =>
  text.replace(/\u001b\[[0-9;:?]*[A-Za-z]/g, '').replaceAll('\u202d', '<U+202D>').replaceAll('\u202e', '<U+202E>');

function plainValue(v: OTLPValue): OTLPValue {
  if (v.stringValue !== undefined) return { stringValue: plainText(v.stringValue) };
  if (v.arrayValue?.values) return { arrayValue: { values: v.arrayValue.values.map(plainValue) } };
  if (v.kvlistValue?.values) return { kvlistValue: { values: v.kvlistValue.values.map(plainAttribute) } };
  return v;
}

const plainAttribute = (a: OTLPKeyValue): OTLPKeyValue => ({ key: a.key, value: a.value && plainValue(a.value) });

/** Returns the text of a body. A structured one often has it in a field. */
function bodyText(body: OTLPValue | undefined): string {
  const fields = body?.kvlistValue?.values;
  const named = ['message', 'msg', 'content', 'MESSAGE', '@m', 'log'].map((key) => valueIn(fields, key)).find((v) => v !== undefined);
  return named ? bodyText(named) : textOf(body);
}

/** .NET and Rust name ordinary lines, as in "event src/db.rs:41". Their text says more. */
const isNamedLine = (e: OTLPEvent): boolean =>
  valueIn(e.attributes, 'clew.log')?.stringValue === 'event' && !!valueIn(e.attributes, 'log.severity_number') && !!valueIn(e.attributes, 'log.body')?.stringValue;

function summaryOf(e: OTLPEvent, kind: string): string {
  const text = (key: string): string => textOf(valueIn(e.attributes, key));
  const body = bodyText(valueIn(e.attributes, 'log.body'));
  const name = kind === 'message' || (kind === 'event' && !isNamedLine(e)) ? e.name : '';
  const exception = [text('exception.type'), text('exception.message')].filter(Boolean).join(': ');
  const all = [name, exception.includes(body) ? '' : body, exception].filter(Boolean).join(' · ');
  return all.length > longest ? `${all.slice(0, longest)}…` : all;
}

function recordOf(t: Trace, span: number, sent: OTLPEvent): LogRecord {
  const e = { ...sent, name: plainText(sent.name ?? ''), attributes: sent.attributes?.map(plainAttribute) };
  const text = (key: string): string => textOf(valueIn(e.attributes, key));
  const severity = Number(text('log.severity_number')) || 0;
  const kind = text('clew.log');
  const name = isNamedLine(e) && !text('event.name') ? [{ key: 'event.name', value: { stringValue: e.name } }] : [];
  return {
    span,
    stray: valueIn(e.attributes, 'clew.log.span_id') !== undefined,
    service: text('clew.log.service') || serviceOf(t, span),
    time: BigInt(e.timeUnixNano ?? 0),
    severity,
    level: levels[Math.ceil(severity / 4) - 1] ?? text('log.severity_text'),
    summary: summaryOf(e, kind),
    isException: kind === 'exception',
    lacksLevel: severity === 0 && (kind === 'log' || kind === 'event'),
    details: [...name, ...(e.attributes ?? []).filter((a) => !ownKeys.has(a.key))],
    dropped: e.droppedAttributesCount ?? 0,
  };
}

/** Returns the records that one span shows, oldest first, as the server sends them. */
export const recordsOfSpan = (t: Trace, span: number): LogRecord[] => (t.spans[span].events ?? []).filter(isRecord).map((e) => recordOf(t, span, e));

/** Returns all records, oldest first. Those of one span and time keep their order. */
export const recordsOf = (t: Trace): LogRecord[] => t.spans.flatMap((_, i) => recordsOfSpan(t, i)).sort((a, b) => Number(a.time - b.time));

export const countRecords = (t: Trace): number => t.spans.reduce((n, s) => n + (s.events?.filter(isRecord).length ?? 0), 0);

/** Returns the text that a filter looks at. */
export const searchedText = (t: Trace, r: LogRecord): string =>
  [r.level, r.service, r.stray ? '' : nameOf(t, r.span), r.summary, ...r.details.map((a) => `${a.key}=${textOf(a.value)}`)].join('\n');

/** An exception without a severity counts as an error. */
export const severityOf = (r: LogRecord): number => r.severity || (r.isException ? severities.error : 0);

/** Says why a span has failed: its status message, or else its last exception, a library's words, or its last record of an error. */
export function failureOf(t: Trace, span: number): string {
  const { status, events = [] } = t.spans[span];
  if (status?.message) return status.message;
  const thrown = events.findLast((e) => e.name === 'exception' && !isRecord(e));
  if (thrown) return recordOf(t, span, thrown).summary;
  return t.spans[span][ending]?.words ?? recordsOfSpan(t, span).findLast((r) => !r.stray && severityOf(r) >= severities.error)?.summary ?? '';
}
