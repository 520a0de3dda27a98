import { useMemo } from 'preact/hooks';
import type { Overview } from '../../api/services';
import type { Deployment } from '../../api/versions';
import type { ShownRange } from '../../state/range';
import { setQuery, useLocation } from '../../state/router';
import { subjectHref } from '../../components/doors';
import { RowsTable } from '../../components/overview/rows-table';
import { withProblems, type Known } from '../../model/health';
import { manual } from '../../model/manual';
import { mainOperations, roles } from '../../model/roles';
import type { ServiceID } from '../../model/services';
import { rowSubject } from '../../model/subject';
import { groupDigits } from '../../model/format';
import { otherOperations } from '../../model/traceql';
import { readVersus } from '../../model/versus';

interface Props {
  known: Known;
  service: ServiceID;
  overview: Overview;
  marks: Deployment[];
  range: ShownRange;
}

/** The operations of a service by their roles. The URL says whether the reasons for those and the other spans are shown. */
export function Operations({ known, service, overview, marks, range }: Props) {
  const { query } = useLocation();
  const explains = query.get('why') === 'true';
  const showsAll = explains || query.get('others') === 'true';
  const all = useMemo(() => withProblems(overview.operations ?? [], known, service), [overview, known, service]);
  const main = useMemo(() => mainOperations(all), [all]);
  const rows = showsAll ? all : main;
  return (
    <section class="panel" aria-label="Operations">
      <div class="panel-head">
        <h2>Operations</h2>
        {readVersus(query) && <p class="quiet">Changes here are from the previous period.</p>}
        {overview.omitted ? <p class="quiet">The {groupDigits(overview.omitted)} with the fewest calls are left out.</p> : null}
        {all.some((r) => r.name === otherOperations) && (
          <p class="quiet">
            This service has too many operations to count each. <b>{otherOperations}</b> has the rare ones, and the counts of the others may be too low.
            Its span names probably contain IDs, which <code>limits.metrics.operation_patterns</code> can replace.
          </p>
        )}
        <button type="button" class="button next" aria-expanded={explains} onClick={() => setQuery({ why: explains ? '' : 'true' })}>Why these roles?</button>
      </div>
      {explains && (
        <p class="quiet roles-hint">
          The numbers of a service count its requests. If a role is wrong, the setting <code>limits.metrics.roles</code> corrects it, also for the past.
          See <a href={`${manual}/requests.md`} target="_blank" rel="noreferrer">what counts as a request</a>.
        </p>
      )}
      <RowsTable of="Operation" subject={(r) => rowSubject(service, r)} rows={rows} points={overview} marks={() => marks} deps={[marks, range, explains]}
        name={(r) => (
          <>
            <div class="row-name">
              <a class="cut" title={r.name} href={subjectHref(rowSubject(service, r))}><bdi>{r.name || 'without a name'}</bdi></a>
              <span class="quiet kind">{r.kind}</span>
            </div>
            {explains && <p class="quiet row-why">{r.why}</p>}
          </>
        )} />
      {main.length < all.length && !explains && (
        <p class="more-operations">
          <button type="button" class="button" aria-expanded={showsAll} onClick={() => setQuery({ others: showsAll ? '' : 'true' })}>
            {roles.none.title} ({groupDigits(all.length - main.length)})
          </button>
        </p>
      )}
    </section>
  );
}
