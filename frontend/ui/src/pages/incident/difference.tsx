import { getBreakdown } from '../../api/breakdown';
import { useCached } from '../../api/use-cached';
import { rangeHref } from '../../state/range';
import { navigate } from '../../state/router';
import { Answered } from '../../components/answered';
import { breakdownParams } from '../../components/overview/finding-links';
import type { Incident } from '../../model/answers';
import { fixedRange } from '../../model/time-range';
import '../../styles/breakdown.css';
import { readView, requestOf } from '../breakdown/address';
import { changesOf, Differences } from '../breakdown/findings';
import { Examples, PathName, sceneOf } from '../breakdown/parts';
import { buildPaths, type Path } from '../breakdown/tree';
import { scopeOf } from './facts';
import { failingPaths, failureWords, isPropagated } from './failures';

/** Changes when costly figures of an incident are due again: every five minutes until it has ended. */
export const versionOf = (i: Incident): string => String(i.finding.until ?? Math.floor(i.seen / (5 * 60e3)));

/** Loads the breakdown of an incident's calls, compared with a calm time before. */
export function useDifference(i: Incident) {
  const { id, finding: f, seen } = i;
  const range = fixedRange(f.since, Math.max(f.until ?? seen, f.since + 60e3));
  const query = breakdownParams(f);
  const view = readView(new URLSearchParams(query));
  const ofFailures = f.kind === 'errors';
  // Call paths say nothing about status codes or the number of requests.
  const request = ['silent', 'status', 'traffic'].includes(f.kind) ? null : requestOf(view, range);
  const loaded = useCached(`difference ${id} ${i.tenant} ${f.query}`, versionOf(i), async (signal) => {
    if (!request) return { value: null, incomplete: null };
    const { value, incomplete } = await getBreakdown({ ...request, ...scopeOf(i), quick: 'true' }, signal);
    return { value: { ...sceneOf(view, value, buildPaths(value.nodes)), titles: { selection: 'During the incident', baseline: 'Before' } }, incomplete };
  });
  const scene = loaded.state === 'loaded' ? loaded.answer.value : null;
  return {
    loaded,
    ofFailures,
    changes: !scene?.compared ? [] : ofFailures ? failingPaths(scene.paths) : changesOf(scene),
    /** Returns the URL of the whole breakdown, with a call path selected. It is absent if there is nothing to compare. */
    hrefOf: request ? (path?: string) => rangeHref('/breakdown', { ...query, ...(path && { path }) }, range) : undefined,
  };
}

export function Difference({ of: { loaded, hrefOf, ofFailures, changes } }: { of: ReturnType<typeof useDifference> }) {
  if (!hrefOf) return null;
  const open = (path: Path): void => navigate(hrefOf(path.key));
  return (
    <Answered of={loaded} what="the breakdown">
      {(scene) => (scene?.compared
        ? (ofFailures ? <Failures list={changes} onSelect={open} /> : <Differences scene={scene} onSelect={open} />)
        : <p class="panel nothing">There is no breakdown: it needs traces from the incident and from the time before.</p>)}
    </Answered>
  );
}

function Failures({ list, onSelect }: { list: Path[]; onSelect: (path: Path) => void }) {
  if (list.length === 0) return null;
  return (
    <section class="panel" aria-label="Call paths that differ">
      <div class="panel-head"><h2>Call paths that differ</h2><p class="headline">The calls that fail more often than before, in a sample of the traces</p></div>
      <ol class="breakdown-changes">
        {list.map((p) => (
          <li key={p.key}>
            {isPropagated(p) ? <b class="quiet">Propagated</b> : <b class="bad">Origin</b>}
            <button type="button" class="breakdown-name" title="Select in the flame graph" onClick={() => onSelect(p)}><PathName path={p} alone /></button>
            <span class="quiet">{failureWords(p)}</span>
            <Examples list={p.selection?.examples.filter((e) => e.why === 'failed') ?? []} />
          </li>
        ))}
      </ol>
    </section>
  );
}
