// The release check of the version that an incident names. Both render nothing for another incident.
import type { Finding, Incident } from '../../model/answers';
import { severalEnvironments } from '../../state/environments';
import { useRange } from '../../state/range';
import { useStore } from '../../state/store';
import { releaseOf } from '../../model/release';
import { ReleaseVerdict, VerdictPanel, VersionBadge } from '../verdict';

/** A link must not select the only environment, because all later pages would keep it. */
function useRelease(f: Finding) {
  const several = useStore(severalEnvironments);
  return releaseOf(several ? f : { ...f, environment: undefined });
}

export function FindingBadge({ of }: { of: Finding }) {
  const release = useRelease(of);
  return release ? <VersionBadge of={release} /> : null;
}

/** It is as of now, like the rest of an incident's page. A check cannot select one of several open tenants. */
export function IncidentVerdict({ of }: { of: Incident }) {
  const release = useRelease(of.finding);
  const now = Number(useRange().version);
  if (!release || of.tenant) return null;
  return <VerdictPanel><ReleaseVerdict of={release} range={{ from: now - 3600e3, to: now, lookback: '1h' }} /></VerdictPanel>;
}
