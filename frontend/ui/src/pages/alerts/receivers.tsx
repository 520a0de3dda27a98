import type { Delivery, Routing } from '../../model/answers';
import { deliveryWords, noRoute, routingWords } from '../../model/receivers';

/** Says who gets the alerts of a rule, or who has been told of one alert. The user may not be allowed to know. */
export function Receivers({ routing, delivery }: { routing?: Routing; delivery?: Delivery }) {
  const words = delivery ? deliveryWords(delivery) : routing && routingWords(routing);
  return words ? <span class={`receivers ${words === noRoute ? 'none' : ''}`}>{words}</span> : null;
}
