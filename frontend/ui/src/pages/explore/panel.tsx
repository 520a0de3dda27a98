import type { ComponentChildren } from 'preact';
import { isBusy } from './use-steady';
import type { Kept } from '../../api/use-kept';
import { Banner } from '../../components/banner';

interface Props {
  name: string;
  title: string;
  /** Beside the title. */
  head?: ComponentChildren;
  /** The answer that it shows; it is pale while that is one to another question. */
  of?: Kept<unknown> & { outdated?: boolean };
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

/** Says that a limit has cut an answer. */
export const Cut = ({ why }: { why: string }) => (why ? <Banner><strong>This is only a part.</strong> {why}</Banner> : null);

/** Takes the focus from a control that is about to go. */
export const focusPanel = (name: string): void => document.getElementById(`explore-${name}`)?.focus({ preventScroll: true });
