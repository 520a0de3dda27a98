import type { ComponentChildren } from 'preact';
import { incompleteText, type Completeness } from '../api/completeness';
import { Icon } from './icon';

/** A notice above content that is shown but needs a caveat. */
export function Banner({ children, onRetry, retry = 'Try again' }: { children: ComponentChildren; onRetry?: () => void; retry?: string }) {
  return (
    <div class="banner" role="status">
      <Icon name="warning" />
      <div>{children}</div>
      {onRetry && <button type="button" onClick={onRetry}>{retry}</button>}
    </div>
  );
}

/** Warns that a result is incomplete. It renders nothing for a complete result. */
export function IncompleteBanner({ of, onRetry }: { of: Completeness | null; onRetry?: () => void }) {
  if (!of) return null;
  if (of.estimated === 'only') return <Banner><strong>This result is an estimate.</strong> {incompleteText(of)}</Banner>;
  const mayChange = !of.limit || of.replaying;
  return <Banner onRetry={mayChange ? onRetry : undefined}><strong>This result is incomplete.</strong> {incompleteText(of)}</Banner>;
}
