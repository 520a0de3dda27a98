import { currentEnvironment, href } from '../state/router';
import { alertOnFinding, subjectParams, withoutEnvironment, type Subject } from '../model/alert-subject';
import type { Finding } from '../model/answers';
import { Icon } from './icon';

/** Returns the URL of the editor for a new alert or objective. more has further URL parameters. */
export function alertHref(subject: Subject, measure?: string, more?: Record<string, string>): string {
  const own = subject.of === 'spans' ? { ...subject, q: withoutEnvironment(subject.q, currentEnvironment()) } : subject;
  return href('/alert', { ...subjectParams(own, measure), ...more });
}

/** Returns the URL of the editor for an alert on what an incident's card shows, or undefined if no query measures that. */
export function findingAlertHref(f: Finding): string | undefined {
  const alert = alertOnFinding(f, f.environment ?? currentEnvironment());
  return alert && alertHref(alert.subject, alert.measure, { ...alert.fields, ...(f.environment && { environment: f.environment }) });
}

/** The link from a chart to the editor. to comes from alertHref. */
export function AlertLink({ to, what }: { to: string; what: string }) {
  return <a class="alert-link" href={to} aria-label={`Create alert: ${what}`}><Icon name="bell" />Create alert</a>;
}
