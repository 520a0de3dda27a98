import { serviceSlot } from '../../components/service-colors';
import type { Trace } from '../../model/trace';

/** Resolves a theme colour for a canvas, which cannot use CSS variables. */
export function cssColor(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(name).trim();
}

/** The colour of each service of a trace, and that of errors. */
export function servicePaint(t: Trace): { service: string[]; error: string } {
  return { service: t.services.map((s) => cssColor(`--service-${serviceSlot(s)}`)), error: cssColor('--error') };
}
