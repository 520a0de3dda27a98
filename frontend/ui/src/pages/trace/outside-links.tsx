import { Icon } from '../../components/icon';
import type { PatternLink } from '../../model/link-patterns';

/** Links to other tools. They open beside the trace, and are not told where from. */
export function OutsideLinks({ links }: { links: PatternLink[] }) {
  return (
    <>
      {links.map((l, k) => (
        <a key={k} class="outside-link" href={l.href} title={l.href} target="_blank" rel="noopener noreferrer"><bdi>{l.text}</bdi><Icon name="external" /></a>
      ))}
    </>
  );
}
