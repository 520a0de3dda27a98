import type { Row } from '../../api/services';
import { rangeHref } from '../../app/range';
import { serviceParams, type ServiceID } from '../../model/services';
import { otherOperations, spanset } from '../../model/traceql';

/** Links to the breakdown of the calls that the page counts. */
export function BreakdownLinks({ service, operation, row }: { service: ServiceID; operation?: string; row?: Row }) {
  if (operation === otherOperations) return null; // no query selects the folded operations
  const params = {
    ...serviceParams(service), ...(operation && { operation }), ...(row?.kind && { kind: row.kind }),
    ...(operation === undefined && row?.incoming && { q: spanset('kind = server || kind = consumer') }),
  };
  return (
    <>
      <a class="button" title="Where the time of these calls goes" href={rangeHref('/breakdown', params)}>Breakdown</a>
      <a class="button" title="What is different for the slowest calls?" href={rangeHref('/breakdown', { ...params, compare: 'slowest' })}>Slowest 5 %</a>
    </>
  );
}
