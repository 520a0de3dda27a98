import type { StageName } from '../../api/graph';
import type { Dependency, Stage } from '../../api/statements';
import type { Subject } from '../../model/alert-subject';
import { serviceLabel } from '../../model/services';

type StageQuery = Pick<Stage, 'service' | 'serviceNamespace' | 'stage' | 'query'>;

const outermostFirst: StageName[] = ['pool', 'connect', 'tls', 'dns'];

/** The editor has a field for the environment, so its query must not name one. */
const environmentCondition = / && span:environment = "(\\.|[^"\\])*"$/;

/** Returns TraceQL for the spans that get connections. Stages enclose each other, so it takes each caller's outermost one. */
export function connectionsOf(stages: StageQuery[]): string | undefined {
  const callerOf = (s: StageQuery): string => serviceLabel({ name: s.service, serviceNamespace: s.serviceNamespace });
  const outermostOf = (caller: string): StageName | undefined => outermostFirst.find((name) => stages.some((s) => s.stage === name && callerOf(s) === caller));
  const conditions = stages
    .filter((s) => s.stage === outermostOf(callerOf(s)))
    .map((s) => s.query.slice(1, -1).trim().replace(environmentCondition, ''));
  return conditions.length > 0 ? `{ ${conditions.map((c) => `(${c})`).join(' || ')} }` : undefined;
}

/** Returns what a dependency's page is about, with what its alerts need. */
export const subjectOf = ({ node, stages = [] }: Dependency): Extract<Subject, { of: 'dependency' }> =>
  ({ of: 'dependency', name: node.peer ?? node.name, kind: node.kind, connections: connectionsOf(stages) });
