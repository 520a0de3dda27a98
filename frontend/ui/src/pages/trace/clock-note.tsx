import { Icon } from '../../components/icon';
import type { Clock } from '../../model/clocks';
import { formatDuration, plural } from '../../model/format';

/** "1 h later". */
export const shiftWords = (c: Clock): string => `${formatDuration(Math.abs(c.shift))} ${c.shift > 0 ? 'later' : 'earlier'}`;

function reason(c: Clock): string {
  switch (c.basis) {
    case 'middle': return `a request and its answer travel equally long (± ${formatDuration(c.doubt)})`;
    case 'start': return 'the least by which nothing starts before its cause; it may be more';
    case 'conflict': return 'this fits the most of its calls; no one shift fits all';
  }
}

/** Only so many are listed, the largest first. */
const listed = 50;

/** What was assumed to align the clocks. */
export function ClockNote({ clocks, root }: { clocks: Clock[]; root: string }) {
  const largest = [...clocks].sort((a, b) => Math.abs(b.shift) - Math.abs(a.shift));
  return (
    <section class="clock-note" aria-label="Assumed about clocks" tabIndex={0}>
      <Icon name="info" />
      <div>
        <p><strong>Clocks are aligned.</strong> Assumed: the clock of <bdi>{root}</bdi> is right, and each process has one. Durations are as they were sent.</p>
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

/** Said where the clocks are so far apart that the picture is of little use. */
export function ClockHint({ apart }: { apart: number }) {
  return (
    <p class="clock-note">
      <Icon name="info" />
      <span>Clocks in this trace are about {formatDuration(apart)} apart, which makes it look longer than it was. “Align clocks” shows it as it must have been.</span>
    </p>
  );
}
