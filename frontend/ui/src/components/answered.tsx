import type { ComponentChildren } from 'preact';
import type { Loaded } from '../api/use-answer';
import { Banner, IncompleteBanner } from './banner';
import { Icon } from './icon';
import { Loading } from './message';
import { ShorterRange } from './shorter-range';

interface Props<T> {
  of: Loaded<T> & { again: () => void };
  /** Names the content in loading and error messages, such as "services". */
  what: string;
  children: (value: T) => ComponentChildren;
}

/** Renders the state of a request: loading, failed, incomplete or loaded. */
export function Answered<T>({ of, what, children }: Props<T>) {
  if (of.state === 'loading') return <Loading what={what} />;
  if (of.state === 'failed' && of.error.shorter) {
    return (
      <Banner details={[of.error.message]} onRetry={of.error.status === 504 ? of.again : undefined}>
        <strong>Could not load {what}:</strong> the time range is too long for this query.<ShorterRange length={of.error.shorter} />
      </Banner>
    );
  }
  if (of.state === 'failed') {
    return (
      <div class="failed" role="alert">
        <Icon name="error" />
        <p><strong>Could not load {what}.</strong> {of.error.message}</p>
        <button type="button" class="button" onClick={of.again}>Try again</button>
      </div>
    );
  }
  return <><IncompleteBanner of={of.answer.incomplete} onRetry={of.again} />{children(of.answer.value)}</>;
}
