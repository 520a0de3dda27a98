import { Icon } from '../../components/icon';
import type { PatternLink } from '../../model/link-patterns';

/** Links to external tools. They open in a new tab and send no referrer. */
export function OutsideLinks({ links }: { links: PatternLink[] }) {
  return (
    <>
      {links.map((l, k) => (
        <a key={k} class="outside-link" href={l.href} title={l.href} target="_blank" rel="noopener noreferrer"><bdi>{l.text}</bdi><Icon name="external" /></a>
      ))}
    </>
  );
}
