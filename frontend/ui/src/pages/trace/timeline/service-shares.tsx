import { useMemo } from 'preact/hooks';
import { serviceColor } from '../../../components/service-colors';
import { pairQuery } from '../../../model/find';
import { formatShare, plural } from '../../../model/format';
import { serviceShares, type Analysis } from '../analysis';

/** Shows each service's share of the critical path. Clicking a service finds its spans. */
export function ServiceShares({ analysis, onFind }: { analysis: Analysis; onFind: (text: string) => void }) {
  const shares = useMemo(() => serviceShares(analysis), [analysis]);
  return (
    <div class="shares">
      <div class="shares-bar" aria-hidden="true">
        {shares.filter((s) => s.share > 0.002).map((s) => <i key={s.name} style={{ flexGrow: s.share, background: serviceColor(s.name) }} />)}
      </div>
      <ul aria-label="Services by time on the critical path">
        {shares.map((s) => (
          <li key={s.name}>
            <button type="button" title={`${s.name}: ${formatShare(s.share)} of the critical path, ${plural(s.spans, 'span')}`} onClick={() => onFind(pairQuery('service.name', s.name))}>
              <span class="swatch" style={{ background: serviceColor(s.name) }} />
              <bdi class="share-name">{s.name}</bdi>
              <span class="share">{formatShare(s.share)}</span>
            </button>
          </li>
        ))}
      </ul>
    </div>
  );
}
