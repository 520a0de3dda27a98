import { getBreakdown } from '../../api/breakdown';
import type { Incident } from '../../api/incidents';
import { useCached } from '../../api/use-cached';
import { rangeHref } from '../../app/range';
import { navigate } from '../../app/router';
import { Answered } from '../../components/answered';
import { breakdownParams } from '../../components/overview/finding-links';
import { fixedRange } from '../../model/time-range';
import '../../styles/breakdown.css';
import { readView, requestOf } from '../breakdown/address';
import { changesOf, Differences } from '../breakdown/findings';
import { sceneOf } from '../breakdown/parts';
import { buildPaths } from '../breakdown/tree';
import { scopeOf } from './facts';

/** Changes when costly figures of an incident are due again: every five minutes until it has ended. */
export const versionOf = (i: Incident): string => String(i.finding.until ?? Math.floor(i.seen / (5 * 60e3)));

/** Loads the breakdown of an incident's calls, compared with a calm time before. */
export function useDifference(i: Incident) {
  const { id, finding: f, seen } = i;
  const range = fixedRange(f.since, Math.max(f.until ?? seen, f.since + 60e3));
  const query = breakdownParams(f);
  const view = readView(new URLSearchParams(query));
  const request = f.kind === 'silent' ? null : requestOf(view, range);
  const loaded = useCached(`difference ${id} ${i.tenant} ${f.query}`, versionOf(i), async (signal) => {
    if (!request) return { value: null, incomplete: null };
    const { value, incomplete } = await getBreakdown({ ...request, ...scopeOf(i) }, signal);
    return { value: { ...sceneOf(view, value, buildPaths(value.nodes)), titles: { selection: 'During the incident', baseline: 'Before' } }, incomplete };
  });
  const scene = loaded.state === 'loaded' ? loaded.answer.value : null;
  return {
    loaded,
    changes: scene?.compared ? changesOf(scene) : [],
    /** Returns the URL of the whole breakdown, with a call path selected. It is absent if there is nothing to compare. */
    hrefOf: request ? (path?: string) => rangeHref('/breakdown', { ...query, ...(path && { path }) }, range) : undefined,
  };
}

export function Difference({ of: { loaded, hrefOf } }: { of: ReturnType<typeof useDifference> }) {
  if (!hrefOf) return null;
  return (
    <Answered of={loaded} what="the breakdown">
      {(scene) => (scene?.compared
        ? <Differences scene={scene} onSelect={(path) => navigate(hrefOf(path.key))} />
        : <p class="panel nothing">There is no breakdown: it needs traces from the incident and from the time before.</p>)}
    </Answered>
  );
}
