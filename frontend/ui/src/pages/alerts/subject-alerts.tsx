import { currentEnvironment } from '../../state/router';
import { alertHref } from '../../components/alert-link';
import { Answered } from '../../components/answered';
import { watches } from '../../model/alerts';
import type { Subject } from '../../model/subject';
import { otherOperations } from '../../model/traceql';
import { IncidentAlertsPanel, useIncidentAlerts } from './incident-alerts';
import { RuleLists, useRules } from './rule-lists';

/** The alerts and objectives that watch a service, an operation or a dependency, with links to create more. */
export function SubjectAlerts({ subject }: { subject: Subject }) {
  const got = useRules();
  const ofIncidents = useIncidentAlerts(subject.of === 'service' ? subject.service : { name: subject.name });
  // No query selects the folded operations.
  const watchable = subject.of !== 'service' || subject.operation !== otherOperations;
  return (
    <Answered of={got} what="alerts">
      {({ rules, mayEdit, reason }) => {
        const own = rules.filter((r) => watches(r, subject, currentEnvironment()));
        return (
          <>
            {!mayEdit && <p class="quiet">You cannot change alerts: {reason}.</p>}
            {mayEdit && watchable && (
              <div class="create-rules">
                <a class="button primary" href={alertHref(subject)}>Create alert</a>
                {subject.of === 'service' && <a class="button" href={alertHref(subject, 'objective')}>Create SLO</a>}
              </div>
            )}
            <IncidentAlertsPanel of={ofIncidents} />
            {own.length === 0 && <p class="panel nothing">No {ofIncidents.count > 0 ? 'rule' : 'alert'} or SLO names this {subject.of === 'service' && subject.operation !== undefined ? 'operation' : subject.of}.</p>}
            <RuleLists rules={own} mayEdit={mayEdit} changed={got.again} />
          </>
        );
      }}
    </Answered>
  );
}
