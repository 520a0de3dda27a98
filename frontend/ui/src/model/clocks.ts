import { ending, type OTLPTraces } from './otlp';
import { durationOf, kindOf, type Resource, type Trace } from './trace';
import { textOf } from './values';

/** A process whose clock is skewed relative to the processes before it in the trace. */
export interface Clock {
  service: string;
  /** Its pod, host or instance; empty if the spans do not say. */
  where: string;
  /** Indexes into Trace.resources. */
  resources: number[];
  /** Nanoseconds to add to its times. */
  shift: number;
  /** How the shift was derived. middle assumes equal latency in both directions, and is off by at most doubt. start
   * only ensures that no span starts before its parent. conflict means that no shift fits all calls, and this one
   * fits the most. */
  basis: 'middle' | 'start' | 'conflict';
  doubt: number;
}

const places = ['k8s.pod.name', 'host.name', 'service.instance.id', 'host.id', 'hostname', 'ip'];

const placesOf = (r: Resource): string[] => places.map((key) => textOf(r.attributes.find((a) => a.key === key)?.value));

/** Reports whether the parent of span i waited for it to end. A failed caller may have stopped waiting. One without a
 * duration has not waited: Zipkin records one-way calls so. */
function waited(t: Trace, i: number): boolean {
  const p = t.parent[i];
  const call = kindOf(t, p) === 'client' ? kindOf(t, i) !== 'consumer' : kindOf(t, i) === 'server' && kindOf(t, p) !== 'producer';
  return call && !t.error[p] && t.spans[p][ending]?.outcome !== 'cancelled' && durationOf(t, p) > 0 && durationOf(t, i) <= durationOf(t, p);
}

/** Finds skewed clocks, with the first root span's clock as the reference. Each process has one clock. A process is
 * not shifted if its timestamps are plausible. Otherwise it is shifted so that its spans start after their
 * parents, and end before the parents that waited for them. cmd/internal/waterfall has the same rule. */
export function wrongClocks(t: Trace): Clock[] {
  const numbers = new Map<string, number>();
  const clocks: Clock[] = [];
  const clockOf = new Int32Array(t.resources.length).fill(-1);
  // The spans whose parent has another clock, indexed by the later of the two clocks.
  const calls: number[][] = [];
  for (let i = 0; i < t.count; i++) {
    const r = t.resource[i];
    if (clockOf[r] < 0) {
      const { service } = t.resources[r];
      const all = placesOf(t.resources[r]);
      const key = [service, ...all].join('\0');
      if (!numbers.has(key)) {
        numbers.set(key, clocks.length);
        clocks.push({ service, where: all.find(Boolean) ?? '', resources: [], shift: 0, basis: 'start', doubt: 0 });
        calls.push([]);
      }
      clockOf[r] = numbers.get(key)!;
      clocks[clockOf[r]].resources.push(r);
    }
    const p = t.parent[i];
    if (p >= 0 && clockOf[t.resource[p]] !== clockOf[r] && timed(t, i) && timed(t, p)) calls[Math.max(clockOf[r], clockOf[t.resource[p]])].push(i);
  }
  clocks.forEach((clock, c) => {
    const [least, most, fitting] = bestShifts(calls[c].map((i) => {
      const p = t.parent[i];
      // The child's shift minus the parent's shift must lie in this range.
      const from = t.begin[p] - t.begin[i];
      const to = waited(t, i) ? t.end[p] - t.end[i] : Infinity;
      const called = clockOf[t.resource[i]] === c;
      const other = clocks[clockOf[t.resource[called ? p : i]]].shift;
      return called ? [other + from, other + to] : [other - to, other - from];
    }));
    if (least <= 0 && most >= 0) return;
    const bounded = Number.isFinite(most - least);
    clock.shift = bounded ? Math.round((least + most) / 2) : least > 0 ? least : most;
    clock.doubt = bounded ? (most - least) / 2 : 0;
    clock.basis = fitting < calls[c].length ? 'conflict' : bounded ? 'middle' : 'start';
  });
  return clocks.filter((c) => c.shift !== 0);
}

/** Returns the interval of shifts that the most ranges contain, and the number of those ranges. Ties go to the
 * interval closest to zero. */
function bestShifts(ranges: [from: number, to: number][]): [least: number, most: number, fitting: number] {
  const [starts, ends] = [0, 1].map((side) => Float64Array.from(ranges, (r) => r[side]).sort());
  const distance = ([least, most]: number[]): number => Math.max(0, least, -most);
  let best: [number, number, number] = [-Infinity, Infinity, 0];
  for (let begun = 1, ended = 0; begun <= starts.length; begun++) {
    while (ends[ended] < starts[begun - 1]) ended++;
    const here: typeof best = [starts[begun - 1], ends[ended], begun - ended];
    if (here[2] > best[2] || (here[2] === best[2] && distance(here) < distance(best))) best = here;
  }
  return best;
}

const given = (time: string | undefined): time is string => !!time && time !== '0';

const timed = (t: Trace, i: number): boolean => given(t.spans[i].startTimeUnixNano) && given(t.spans[i].endTimeUnixNano);

/** Returns a copy of traces with the clock skew of spans and events corrected. The clocks must have been found in
 * the same traces. */
export function alignClocks(traces: OTLPTraces, clocks: Clock[]): OTLPTraces {
  const resourceSpans = [...(traces.resourceSpans ?? [])];
  for (const { resources, shift } of clocks) {
    const move = (time: string | undefined): string | undefined => (given(time) ? String(BigInt(time) + BigInt(shift)) : time);
    for (const r of resources) {
      const scopeSpans = resourceSpans[r].scopeSpans?.map((ss) => ({
        ...ss,
        spans: ss.spans?.map((s) => ({
          ...s,
          startTimeUnixNano: move(s.startTimeUnixNano),
          endTimeUnixNano: move(s.endTimeUnixNano),
          events: s.events?.map((e) => ({ ...e, timeUnixNano: move(e.timeUnixNano) })),
        })),
      }));
      resourceSpans[r] = { ...resourceSpans[r], scopeSpans };
    }
  }
  return { resourceSpans };
}
