import { serviceColor } from '../app/service-colors';

/** A service in its colour, the same on every page. A name is cut where it has no
 * room, and one that is written from the right leaves its neighbours in their order. */
export function ServiceName({ name }: { name: string }) {
  return (
    <span class="service-name" title={name}>
      <span class="swatch" style={{ background: serviceColor(name) }} />
      <bdi>{name}</bdi>
    </span>
  );
}
