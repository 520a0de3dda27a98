import { serviceColor } from '../app/service-colors';

/** A service name with its colour, which is the same on every page. A long name is truncated, and a right-to-left
 * name is isolated so that it does not reorder the surrounding text. */
export function ServiceName({ name }: { name: string }) {
  return (
    <span class="service-name" title={name}>
      <span class="swatch" style={{ background: serviceColor(name) }} />
      <bdi>{name}</bdi>
    </span>
  );
}
