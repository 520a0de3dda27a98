const [second, minute, hour, day] = [1e9, 60e9, 3600e9, 86400e9];

/** From this time on, an axis counts as a clock does, and not in seconds. */
const clockFrom = 2 * minute;

const clockSteps = [
  ...[15, 30].map((n) => n * second), ...[1, 2, 5, 10, 15, 30].map((n) => n * minute), ...[1, 2, 3, 6, 12].map((n) => n * hour),
];

/** Returns the least of 1, 2 and 5 times a power of ten that is at least rough. */
function decimalStep(rough: number): number {
  const power = 10 ** Math.floor(Math.log10(rough));
  return [1, 2, 5].map((m) => m * power).find((s) => s >= rough) ?? 10 * power;
}

function stepFor(rough: number, to: number): number {
  if (to < clockFrom || rough <= 10 * second) return decimalStep(rough);
  return clockSteps.find((s) => s >= rough) ?? decimalStep(Math.max(rough / day, 1)) * day;
}

/** Returns at most max round tick values between from and to, and the step between them. All are nanoseconds. */
export function ticks(from: number, to: number, max: number): { at: number[]; step: number } {
  const span = to - from;
  if (!(span > 0) || max < 1) return { at: [], step: 0 };
  const step = stepFor(span / max, to);
  const at: number[] = [];
  for (let k = Math.ceil(from / step); k * step <= to; k++) at.push(k * step);
  return { at, step };
}

/** Returns the pixels that a label needs. A short stretch late in a long trace has labels such as "2 d 4 h 3 min 5.25 s". */
export const labelRoom = (from: number, to: number): number => (to >= clockFrom && to - from < to / 50 ? 160 : 90);

const units: [number, string][] = [[second, 's'], [1e6, 'ms'], [1e3, 'µs'], [1, 'ns']];

/** A tick's label: the unit fits the step, so that neighbours are comparable. */
export function tickLabel(at: number, step: number, to: number): string {
  if (at === 0) return '0';
  const [size, unit] = units.find(([s]) => to >= s) ?? [1, 'ns'];
  const digits = Math.max(0, Math.ceil(-Math.log10(step / size) - 1e-9));
  const exact = (ns: number): string => `${(ns / size).toFixed(Math.min(9, digits))} ${unit}`;
  if (to < clockFrom) return exact(at);
  const whole: [number, string][] = [[at / day, 'd'], [(at % day) / hour, 'h'], [(at % hour) / minute, 'min']];
  return [...whole.filter(([n]) => n >= 1).map(([n, name]) => `${Math.floor(n)} ${name}`), ...(at % minute > 0 ? [exact(at % minute)] : [])].join(' ');
}
