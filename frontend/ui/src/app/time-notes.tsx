// What the shell says about the time of a page's data.
import { useEffect, useState } from 'preact/hooks';
import { getNewest } from '../api/environments';
import { outdated } from '../api/outdated';
import { useCached } from '../api/use-cached';
import { Banner } from '../components/banner';
import { present } from '../model/clock';
import { clockTime } from '../model/figures';
import { formatAgo } from '../model/format';
import { rangeUpTo } from '../model/time-range';
import { setRange, useChosenRange, useRange } from '../state/range';
import { useEnvironment, useLocation } from '../state/router';
import { useStore } from '../state/store';
import { environmentsWithSpans } from '../components/tenant';

/** How often an age is updated, and at most how often the newest spans are looked for, in milliseconds. */
const interval = 10_000;

function Age({ of }: { of: number }) {
  const [, render] = useState({});
  useEffect(() => {
    const timer = setInterval(() => render({}), interval);
    return () => clearInterval(timer);
  }, []);
  return <span aria-live="off">{clockTime(of)} ({formatAgo(BigInt(of) * 1_000_000n)})</span>;
}

/** One notice for all failed refreshes of a page, with the age of the oldest data. */
export function FailedRefresh() {
  const all = useStore(outdated);
  if (all.length === 0) return null;
  const retry = (): void => {
    for (const o of all) o.again();
  };
  return (
    <div class="failed-refresh">
      <Banner onRetry={retry}><strong>Could not refresh. This data is from <Age of={Math.min(...all.map((o) => o.at))} />.</strong> {all[0].error.message}</Banner>
    </div>
  );
}

/** Offers the newest spans if the time range has none. The props are those of the page's route. */
export function EmptyRange({ whole, coversAll }: { whole?: string; coversAll?: string }) {
  const selected = useEnvironment();
  const environment = coversAll ? '' : selected;
  const names = useStore(environmentsWithSpans);
  const { query } = useLocation();
  const ignoresRange = (!useChosenRange() && whole) || query.has('traceID') || query.has('find');
  if (ignoresRange || !names || names.some((name) => !environment || name === environment)) return null;
  return <Newest environment={environment} />;
}

function Newest({ environment }: { environment: string }) {
  const range = useRange();
  const got = useCached(`newest ${range.name} ${environment}`, String(Math.floor(Number(range.version) / interval)), (signal) => getNewest(range, environment, signal));
  if (got.state !== 'loaded') return null;
  const { value: { newest: at }, incomplete } = got.answer;
  // Spans that could not be read may be in the range.
  if (!at || incomplete?.failed || incomplete?.replaying) return null;
  const go = (): void => {
    setRange(rangeUpTo(at, range, present()));
    document.getElementById('main')?.focus({ preventScroll: true }); // the button goes away
  };
  return (
    <p class="empty-range">
      <span>Your services have no spans at this time. The newest{environment && ' of this environment'} are from <Age of={at} />.</span>
      <button type="button" class="button primary" onClick={go}>Go to the newest spans</button>
    </p>
  );
}
