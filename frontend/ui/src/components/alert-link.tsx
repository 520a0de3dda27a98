import { href } from '../app/router';
import { subjectParams, type Subject } from '../model/alert-subject';
import { Icon } from './icon';

/** Returns the URL of the editor for a new alert or objective. */
export const alertHref = (subject: Subject, measure?: string): string => href('/alert', subjectParams(subject, measure));

/** The link from a chart to the editor. to comes from alertHref. */
export function AlertLink({ to, what }: { to: string; what: string }) {
  return <a class="alert-link" href={to} aria-label={`Create alert: ${what}`}><Icon name="bell" />Create alert</a>;
}
