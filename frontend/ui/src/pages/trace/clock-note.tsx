import { Icon } from '../../components/icon';
import type { Clock } from '../../model/clocks';
import { formatDuration, plural } from '../../model/format';

/** "1 h later". */
export const shiftWords = (c: Clock): string => `${formatDuration(Math.abs(c.shift))} ${c.shift > 0 ? 'later' : 'earlier'}`;

function reason(c: Clock): string {
  switch (c.basis) {
    case 'middle': return `this assumes equal network latency in both directions (± ${formatDuration(c.doubt)})`;
    case 'start': return 'this is the smallest shift that keeps spans from starting before their parents; the real skew may be larger';
    case 'conflict': return 'no shift fits all of its calls, and this one fits the most';
  }
}

/** The maximum number of shifts to list, largest first. */
const listed = 50;

/** Lists the clock skew corrections and their assumptions. */
export function ClockNote({ clocks, root }: { clocks: Clock[]; root: string }) {
  const largest = [...clocks].sort((a, b) => Math.abs(b.shift) - Math.abs(a.shift));
  return (
    <section class="clock-note" aria-label="Clock skew adjustments" tabIndex={0}>
      <Icon name="info" />
      <div>
        <p><strong>Clocks are aligned.</strong> This assumes that the clock of <bdi>{root}</bdi> is correct and that each process has one clock. Durations are unchanged.</p>
        <ul>
          {largest.slice(0, listed).map((c) => (
            <li key={c.resources[0]}><bdi>{c.service}</bdi>{c.where && <> on <bdi>{c.where}</bdi></>} is shown <strong>{shiftWords(c)}</strong>: {reason(c)}.</li>
          ))}
          {clocks.length > listed && <li>{plural(clocks.length - listed, 'more process', 'more processes')} moved by less.</li>}
        </ul>
      </div>
    </section>
  );
}

/** A hint shown when the clock skew is large enough to distort the timeline. */
export function ClockHint({ apart }: { apart: number }) {
  return (
    <p class="clock-note">
      <Icon name="info" />
      <span>Clocks in this trace are about {formatDuration(apart)} apart, which makes it look longer than it was. Click “Align clocks” to correct the skew.</span>
    </p>
  );
}
