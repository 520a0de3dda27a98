import type { Version } from '../../api/versions';
import { minutesOf, type Check } from '../../model/release';
import { serviceParams, type ServiceID } from '../../model/services';
import { callsSelection, selectionOf, type TabProps } from '../../model/subject';
import { fixedRange, rangeBefore, rangeParams, type TimeRange } from '../../model/time-range';
import { ofVersion, spanset } from '../../model/traceql';
import { measures, type Measure } from './tree';

export const comparisons = ['', 'slowest', 'before', 'version', 'query'] as const;

/** The percentage of requests that count as the slowest. */
export const slowestPercent = 5;

/** The state of the page. All of it is in the URL, under these names. */
export interface View {
  /** The API parameters for the page's subject, and its service if it has one. */
  selection: Record<string, string>;
  service?: ServiceID;
  /** Whether the service's spans of every kind are selected, instead of the calls that its page counts. */
  allSpans: boolean;
  q: string;
  wholeTraces: boolean;
  compare: (typeof comparisons)[number];
  /** The time of the baseline, if compare is "before" and it is not the previous period. */
  before?: TimeRange;
  /** The query of the baseline, if compare is "query". */
  baseline: string;
  version: string;
  baselineVersion: string;
  /** The service's versions, once they are loaded. They are not in the URL. */
  versions?: Version[];
  /** The release check of the two versions, once it is loaded. They are compared in its minutes. */
  check?: Check;
  width: Measure;
  /** The keys of the selected call path, and of the one that the flame graph is zoomed to. */
  path: string;
  zoom: string;
  /** The table's sort column. Empty for the order of the tree. */
  sort: string;
}

/** Reads two Unix milliseconds with a hyphen between them. */
function readPeriod(text: string): TimeRange | undefined {
  const [from, to] = text.split('-').map(Number);
  return /^\d{1,13}-\d{1,13}$/.test(text) && from < to ? fixedRange(from, to) : undefined;
}

export function readView(query: URLSearchParams, { subject }: TabProps = {}): View {
  const text = (name: string): string => query.get(name) ?? '';
  const oneOf = <T extends string>(name: string, all: readonly T[]): T => all.find((x) => x === text(name)) ?? all[0];
  const service = subject?.of === 'service' ? subject.service : undefined;
  const allSpans = service !== undefined && text('allSpans') === 'true';
  const named = { ...(service && serviceParams(service)), operation: text('operation'), kind: text('kind') };
  // A query may select other spans of a service than its calls.
  const select = text('q').trim() && !query.has('operation') ? selectionOf : callsSelection;
  const selection = subject && !allSpans ? select(subject) : named;
  return {
    selection, service, allSpans, q: text('q').trim(), wholeTraces: text('wholeTraces') === 'true',
    compare: oneOf('compare', comparisons.filter((c) => service || c !== 'version')), baseline: text('baseline').trim(),
    before: readPeriod(text('before')), version: text('version'), baselineVersion: text('baselineVersion'),
    width: oneOf('width', measures), path: text('path'), zoom: text('zoom'), sort: text('sort'),
  };
}

/** Returns the names of the versions, the one that appeared last first. */
export const versionNames = (versions: Version[]): string[] => versions.filter((x) => x.name).sort((a, b) => b.first - a.first).map((x) => x.name);

/** Fills in the versions that the URL does not name: the newest, and the baseline of its check or else the one before. */
export function withVersions(view: View, versions: Version[], check?: Check): View {
  const names = versionNames(versions);
  const version = view.version || names[0] || '';
  const baselineVersion = view.baselineVersion || check?.baseline?.name || names[names.indexOf(version) + 1] || names.find((n) => n !== version) || '';
  return { ...view, versions, check, version, baselineVersion };
}

/** Returns the parameters for the minutes and the environment that a check has compared, if it has. */
function scopeOf({ version, baseline, environment }: Partial<Check> = {}): Record<string, string> {
  if (!version || !baseline) return {};
  const before = rangeParams(minutesOf(baseline));
  return { ...rangeParams(minutesOf(version)), baselineStart: before.start, baselineEnd: before.end, ...(environment && { environment }) };
}

/** Returns the parameters of the API request, or null if the view lacks something. */
export function requestOf(view: View, range: TimeRange): Record<string, string> | null {
  const { selection, q } = view;
  if (!selection.service && !selection.dependency && !selection.operation && !q) return null;
  const all = { ...rangeParams(range), ...selection, q, wholeTraces: String(view.wholeTraces) };
  const inVersion = (name: string): string => `${q && q + ' | '}${spanset(ofVersion(view.versions?.find((v) => v.name === name) ?? { name }))}`;
  const before = rangeParams(view.before ?? rangeBefore(range));
  switch (view.compare) {
    case '': return all;
    case 'slowest': return { ...all, slowest: String(slowestPercent) };
    case 'before': return { ...all, baselineStart: before.start, baselineEnd: before.end };
    case 'version': return view.version && view.baselineVersion ? { ...all, ...scopeOf(view.check), q: inVersion(view.version), baseline: inVersion(view.baselineVersion) } : null;
    case 'query': return { ...all, baseline: view.baseline };
  }
}

/** The headings of the two sides. */
export function sideTitles(view: View): { selection: string; baseline: string } {
  const [selection, baseline] = {
    '': ['All requests', ''],
    slowest: [`Slowest ${slowestPercent} %`, 'The others'],
    before: ['This period', view.before ? 'Before the incident' : 'Previous period'],
    version: [`Version ${view.version}`, `Version ${view.baselineVersion}`],
    query: ['Selection', 'Baseline'],
  }[view.compare];
  return { selection, baseline };
}
