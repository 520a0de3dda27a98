import type { ComponentChildren } from 'preact';
import { incompleteClauses, incompleteText, timeoutClause, type Completeness } from '../api/completeness';
import { Icon } from './icon';
import { ShorterRange } from './shorter-range';

interface Props {
  children: ComponentChildren;
  /** Clauses that are shown on request. */
  details?: string[];
  onRetry?: () => void;
  retry?: string;
}

/** A notice above content that is shown but needs a caveat. */
export function Banner({ children, details = [], onRetry, retry = 'Try again' }: Props) {
  return (
    <div class="banner" role="status">
      <Icon name="warning" />
      <div>
        {children}
        {details.length > 0 && <details><summary>Details</summary><ul>{details.map((text) => <li key={text}>{text}</li>)}</ul></details>}
      </div>
      {onRetry && <button type="button" onClick={onRetry}>{retry}</button>}
    </div>
  );
}

/** Gives the advice on a timeout once, whatever was left undone. */
export function TimeoutBanner({ what, details, shorter, onRetry }: { what: string; details: string[]; shorter?: string; onRetry?: () => void }) {
  const all = [...details, 'an administrator can allow more time with frontend.query_timeout'];
  return <Banner onRetry={onRetry} details={all}><strong>{what}:</strong> {timeoutClause}.<ShorterRange length={shorter} /></Banner>;
}

/** Warns that a result is incomplete. It renders nothing for a complete result. */
export function IncompleteBanner({ of, onRetry }: { of: Completeness | null; onRetry?: () => void }) {
  if (!of) return null;
  if (of.estimated === 'only') return <Banner><strong>This result is an estimate.</strong> {incompleteText(of)}</Banner>;
  if (of.timeout) return <TimeoutBanner what="This result is incomplete" details={incompleteClauses(of).filter((c) => c !== timeoutClause)} shorter={of.shorter} onRetry={onRetry} />;
  const mayChange = !of.limit || of.replaying;
  return <Banner onRetry={mayChange ? onRetry : undefined}><strong>This result is incomplete.</strong> {incompleteText(of)}</Banner>;
}
