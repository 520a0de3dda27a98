import { failureOrigin, requestFailed } from '../../model/failure';
import { readFolds, writeFolds } from '../../model/folds';
import { severities, type Severity } from '../../model/records';
import type { Trace } from '../../model/trace';
import { clampWindow, isWhole, type Window } from './timeline/window';

// The first entry of each list is the default when the URL omits the parameter.
export const views = ['timeline', 'flame', 'table', 'json', 'related', 'conversation', 'logs'] as const;
export const groupings = ['operation', 'service', 'span'] as const;
export const forms = ['otlp', 'jaeger'] as const;
export const reaches = ['hour', 'day', 'week'] as const;
const severityNames = Object.keys(severities) as Severity[];

/** The view state of the trace page. Spans are indexes into the Trace, and -1 means none. */
export interface Shown {
  view: (typeof views)[number];
  selected: number;
  /** Whether the selected span's details are open. */
  open: boolean;
  /** What the details are filtered by. */
  filter: string;
  folded: Uint8Array;
  /** The repeated siblings that are unfolded. See isUnfolded. */
  repeats: string;
  window: Window;
  /** The first visible row. */
  top: number;
  find: string;
  /** Whether only matching spans are shown. */
  only: boolean;
  warnings: boolean;
  by: (typeof groupings)[number];
  /** The table's sort column, with a leading minus for descending order. Empty means the default order. */
  sort: string;
  /** A span in the box that the flame graph is zoomed to. */
  focus: number;
  form: (typeof forms)[number];
  /** How far before and after the trace to search for traces that link to it. */
  reach: (typeof reaches)[number];
  /** What the Logs tab is filtered by, and the lowest severity that it shows. */
  logFilter: string;
  severity: Severity;
}

/** Updates part of the view state. */
export type Show = (change: Partial<Shown> | ((now: Shown) => Partial<Shown>)) => void;

/** Reads the view state from the URL, and ignores invalid values. uiFind is Jaeger's parameter name. */
export function readShown(t: Trace, q: URLSearchParams): Shown {
  const text = (name: string): string => q.get(name) ?? '';
  const oneOf = <T extends string>(name: string, all: readonly T[]): T => all.find((x) => x === text(name)) ?? all[0];
  const span = (name: string): number => {
    const id = text(name).trim().toLowerCase().padStart(16, '0');
    return text(name) ? t.spans.findIndex((s) => s.spanId === id) : -1;
  };
  // A failed trace opens on the origin of the failure, unless the URL says what to look at.
  const isPlain = !['span', 'at', 'uiFind', 'view', 'fold', 'top', 'zoom'].some(text);
  const opened = isPlain && requestFailed(t) ? failureOrigin(t) : span('span');
  const zoom = /^(\d{1,19})-(\d{1,19})$/.exec(text('zoom'));
  return {
    view: oneOf('view', views),
    selected: opened >= 0 ? opened : span('at'),
    open: opened >= 0,
    filter: text('filter'),
    folded: readFolds(t, text('fold')),
    repeats: text('repeats'),
    window: zoom ? clampWindow(Number(zoom[1]), Number(zoom[2]), t.duration) : { from: 0, to: t.duration },
    top: span('top'),
    find: text('uiFind'),
    only: text('only') === 'matches',
    warnings: text('warnings') === 'shown',
    by: oneOf('by', groupings),
    sort: text('sort'),
    focus: span('focus'),
    form: oneOf('form', forms),
    reach: oneOf('reach', reaches),
    logFilter: text('logs'),
    severity: oneOf('severity', severityNames),
  };
}

/** Caches the encoded collapsed state, which rarely changes and requires a walk through the trace. */
const foldTexts = new WeakMap<Uint8Array, string>();

/** Returns the parameters for setQuery. Default values are empty. */
export function writeShown(t: Trace, s: Shown): Record<string, string> {
  const id = (i: number): string => t.spans[i]?.spanId ?? '';
  const unless = <T extends string>(all: readonly T[], value: T): string => (value === all[0] ? '' : value);
  const find = s.find.trim();
  if (!foldTexts.has(s.folded)) foldTexts.set(s.folded, writeFolds(t, s.folded));
  return {
    view: unless(views, s.view),
    span: s.open ? id(Math.max(0, s.selected)) : '',
    at: !s.open && (s.selected > 0 || find || requestFailed(t)) ? id(s.selected) : '',
    filter: s.open ? s.filter : '',
    fold: foldTexts.get(s.folded)!,
    repeats: s.repeats,
    zoom: isWhole(s.window, t.duration) ? '' : `${Math.round(s.window.from)}-${Math.round(s.window.to)}`,
    top: id(s.top),
    uiFind: find,
    only: s.only && find ? 'matches' : '',
    warnings: s.warnings ? 'shown' : '',
    by: unless(groupings, s.by),
    sort: s.sort,
    focus: id(s.focus),
    form: unless(forms, s.form),
    reach: unless(reaches, s.reach),
    logs: s.logFilter,
    severity: unless(severityNames, s.severity),
  };
}
