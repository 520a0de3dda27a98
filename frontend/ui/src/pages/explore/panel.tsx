import type { ComponentChildren } from 'preact';
import { isBusy } from './use-latest';
import type { Cached } from '../../api/use-cached';
import { Banner } from '../../components/banner';

interface Props {
  name: string;
  title: string;
  /** Beside the title. */
  head?: ComponentChildren;
  /** The response that the panel shows. The panel is dimmed while the response belongs to an earlier query. */
  of?: Cached<unknown> & { outdated?: boolean };
  children: ComponentChildren;
}

export function Panel({ name, title, head, of, children }: Props) {
  return (
    <section class={`panel explore-${name} ${of?.outdated ? 'explore-outdated' : ''}`} aria-labelledby={`explore-${name}`} aria-busy={of && isBusy(of)}>
      <div class="panel-head">
        <h2 id={`explore-${name}`} tabIndex={-1}>{title}</h2>
        {head}
      </div>
      {children}
    </section>
  );
}

/** Warns that a limit truncated the result. */
export const Cut = ({ why }: { why: string }) => (why ? <Banner><strong>This result is truncated.</strong> {why}</Banner> : null);

/** Moves the focus to a panel, from a control that is about to be removed. */
export const focusPanel = (name: string): void => document.getElementById(`explore-${name}`)?.focus({ preventScroll: true });
