import type { SizeRow, UsageDimension, UsageReport } from '../../api/usage';
import { useChosenRange } from '../../state/range';
import { useLocation } from '../../state/router';
import { Count } from '../../components/doors';
import { formatEstimate, groupDigits } from '../../model/format';
import { fixedRange } from '../../model/time-range';
import { attribute, ofOperation, ofService, quote, spanset } from '../../model/traceql';

/** The Kubernetes namespace counts, or else that of the service. */
function ofNamespace(name: string): string {
  const [first, second] = ['resource.k8s.namespace.name', 'resource.service.namespace'];
  const lacks = (field: string): string => `!(${field} != "")`;
  return name ? `(${first} = ${quote(name)} || (${lacks(first)} && ${second} = ${quote(name)}))` : `${lacks(first)} && ${lacks(second)}`;
}

/** Returns the condition for the spans of a row. Sums of small rows and shortened names have none, and nor have the
 * values of attributes that are not one to a span. */
function ofRow({ name, service = '', summary }: SizeRow, by: UsageDimension): string | undefined {
  if (summary || name.endsWith('…') || service.endsWith('…')) return undefined;
  switch (by) {
    case 'service': return ofService(name);
    case 'namespace': return ofNamespace(name);
    case 'operation': return `${ofService(service)} && ${ofOperation(name)}`;
    case 'attribute': return name.startsWith('span.') ? `${attribute('span', name.slice('span.'.length))} != nil` : undefined;
  }
}

/** The number of spans of a row, or of the whole report, linked to these spans. */
export function StoredSpans({ of, row, by = 'service' }: { of: UsageReport; row?: SizeRow; by?: UsageDimension }) {
  const { query } = useLocation();
  const chosen = useChosenRange();
  const range = chosen ?? fixedRange(of.start, of.start + of.points.stored.length * of.step * 1000);
  const n = (row ?? of.total).spans;
  const own = row ? ofRow(row, by) : '';
  // Only the blocks' own counts are known without a sample, and a time range may divide a block.
  const isEstimate = n > 0 && n !== of.blocks.spans && (chosen !== undefined || of.sample.spans < of.sample.ofSpans);
  const about = isEstimate && <span class="quiet">about </span>;
  const text = isEstimate ? formatEstimate(n) : groupDigits(n);
  if (own === undefined) return <>{about}{text}</>;
  const [service, namespace] = [query.get('service'), query.get('namespace')];
  const q = spanset(own, service === null ? '' : ofService(service), namespace === null ? '' : ofNamespace(namespace));
  const time = { start: range.from, end: range.to };
  return <>{about}<Count n={n} of={{ q, what: q === spanset() ? 'spans' : `spans that match ${q}`, unit: 'blocks', time }} params={{ environment: '' }} range={range}>{text}</Count></>;
}
