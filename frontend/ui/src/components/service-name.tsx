import { serviceColor } from './service-colors';
import { serviceLabel, type ServiceID } from '../model/services';

/** A service name with its colour, which is the same on every page. A long name is truncated, and a right-to-left
 * name is isolated so that it does not reorder the surrounding text. */
export function ServiceName({ name, serviceNamespace }: ServiceID) {
  const label = serviceLabel({ name, serviceNamespace });
  return (
    <span class="service-name" title={label}>
      <span class="swatch" style={{ background: serviceColor(name) }} />
      <bdi>{label}</bdi>
    </span>
  );
}
