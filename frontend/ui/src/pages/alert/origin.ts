// Finds the form that made a stored rule. The form is not stored: a query came from it exactly if the form writes
// that query again. So this also works for the rules of earlier releases, and cannot change a rule.
import type { StoredAlert, StoredRule } from '../../api/alerts';
import type { Subject } from '../../model/alert-subject';
import { failedBeforeOutcomes, failedCondition } from '../../model/traceql';
import { readMeasure } from '../../model/traceql-measure';
import { plainValue } from '../../model/traceql-query';
import { draftOf, isTraceQL, type Draft } from './draft';
import { kindsOf, measuresOf, ofModels, ofService, type Measure } from './measures';

export interface Origin {
  subject: Subject;
  draft: Draft;
  /** Absent for an objective, and for a query of the user's own. */
  measure?: Measure;
}

export function originOf(rule: StoredRule): Origin {
  const { alert, objective: o } = rule;
  const draft = draftOf(rule);
  if (o) {
    const kind = o.kinds?.length === 1 ? o.kinds[0] : undefined;
    return { draft, subject: { of: 'service', service: { name: o.service }, operation: o.normalizedOperation ?? o.spanName, kind } };
  }
  const window = isTraceQL(draft.query) ? draft.window : /^[^]*}\[(\w+)\]\)/.exec(draft.query)?.[1] ?? '';
  for (const [subject, measures] of alert ? candidates(alert) : []) {
    const measure = measures.find((m) => m.unit === draft.unit && m.query(window) === draft.query);
    if (measure) return { subject, measure, draft: { ...draft, choice: measure.key, window } };
  }
  return { draft, subject: { of: 'query', q: '', unit: '' } };
}

/** Returns the fields of a stored rule for the subject that the user has chosen. A label that names the rule's
 * service follows it, or the alerts would be routed to the owners of the earlier one. */
export function draftFor({ draft, subject: was }: Origin, subject: Subject): Draft {
  if (was.of !== 'service' || subject.of !== 'service') return draft;
  const follow = (line: string): string => (line === `service=${was.service.name}` ? `service=${subject.service.name}` : line);
  return { ...draft, labels: draft.labels.split('\n').map(follow).join('\n') };
}

/** Returns the first value with which a query compares each name, in PromQL or TraceQL. */
function comparedValues(query: string): Map<string, string> {
  const pairs = [...query.matchAll(/([\w.:]+) ?!?= ?("(?:\\.|[^"\\])*"|\w+)|"(?:\\.|[^"\\])*"/g)].filter((m) => m[1]);
  return new Map(pairs.reverse().map((m) => [m[1], plainValue(m[2])]));
}

/** Returns the subjects that a query may be about, each with all the measures that the form may have offered. */
function candidates({ query }: StoredAlert): [Subject, Measure[]][] {
  const values = comparedValues(query);
  const value = (...names: string[]): string | undefined => names.map((name) => values.get(name)).find((v) => v !== undefined);
  const operation = value('operation', 'span:operation');
  const service: Subject = {
    of: 'service',
    service: { name: value('service', 'resource.service.name') ?? '', serviceNamespace: value('service_namespace', 'resource.service.namespace') },
    operation,
    kind: operation === undefined ? undefined : value('span_kind', 'kind')?.replace('SPAN_KIND_', '').toLowerCase(),
  };
  const peer = value('server', 'client') ?? '';
  const anySpelling = /\{model=~("(?:\\.|[^"\\])*")/.exec(query)?.[1];
  const models: Subject = { of: 'models', model: anySpelling ? plainValue(anySpelling).replace(/^\(\?i\)|\\(.)/g, '$1') : value('model'), service: value('service') };
  const others: Subject[] = [
    { of: 'dependency', name: peer, kind: '' },
    { of: 'dependency', name: peer, kind: 'queue' },
    { of: 'spans', q: readMeasure(query)?.spans ?? '' },
  ];
  // The release and the service's spans of that day decided about these.
  const failures = [failedCondition(true), failedBeforeOutcomes];
  const ofAnyDay = [kindsOf(service), undefined].flatMap((kinds) => [undefined, ...failures].flatMap((failed) => ofService(service, kinds, failed)));
  return [[service, ofAnyDay], [models, ofModels(models, !anySpelling)], ...others.map((s): [Subject, Measure[]] => [s, failures.flatMap((failed) => measuresOf(s, undefined, false, failed))])];
}
