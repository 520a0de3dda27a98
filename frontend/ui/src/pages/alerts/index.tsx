import { useState } from 'preact/hooks';
import type { Rules } from '../../api/alerts';
import { href, setQuery, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { Icon } from '../../components/icon';
import { useTitle } from '../../components/use-title';
import { labelWords, withoutSlower } from '../../model/alerts';
import { noRoute, routingWords } from '../../model/receivers';
import { Export } from './export';
import { IncidentAlertsPanel, useIncidentAlerts, type IncidentAlerts } from './incident-alerts';
import { NotificationsPanel } from './notifications';
import { Episodes } from './row';
import { RuleLists, useRules } from './rule-lists';

/** The Alerts page: the alerts of incidents, and all alerting rules and objectives with their state and history. */
export default function AlertsPage() {
  const got = useRules();
  const ofIncidents = useIncidentAlerts();
  const [exporting, setExporting] = useState(false);
  const all = got.state === 'loaded' ? got.answer.value : undefined;
  useTitle('Alerts');
  return (
    <div class="page alerts">
      <header class="page-head">
        <h1>Alerts and SLOs</h1>
        <div class="page-links">
          {all && !all.restricted && all.rules.length > 0 && <button type="button" class="button" onClick={() => setExporting(true)}><Icon name="download" />Export</button>}
          {all?.mayEdit && <a class="button primary" href={href('/alert')}><Icon name="plus" />Create</a>}
        </div>
      </header>
      <Answered of={got} what="alerts">{(rules) => <Lists of={rules} ofIncidents={ofIncidents} changed={got.again} />}</Answered>
      {!all && <IncidentAlertsPanel of={ofIncidents} />}
      <NotificationsPanel names={all?.rules.map((r) => r.name) ?? []} />
      {exporting && <Export close={() => setExporting(false)} />}
    </div>
  );
}

function Lists({ of, ofIncidents, changed }: { of: Rules; ofIncidents: IncidentAlerts; changed: () => void }) {
  const filter = useLocation().query.get('filter') ?? '';
  const fits = (...texts: (string | undefined)[]): boolean => texts.join('\n').toLowerCase().includes(filter.trim().toLowerCase());
  const rules = of.rules.filter((r) => fits(r.name, r.environment, r.query, r.objective?.service, r.file, ...r.alerts.flatMap((a) => labelWords(a.labels))));
  const removed = withoutSlower(of.removed, (e) => e.since).filter((e) => fits(e.rule, ...labelWords(e.labels)));
  const count = (state: string): number => of.rules.filter((r) => r.state === state).length;
  const incidents = ofIncidents.list.filter(({ finding: f }) => fits(f.title, f.lines?.cause, f.service, f.dependency, f.environment));
  const firing = count('firing') + ofIncidents.count;
  const isKnown = ofIncidents.got.state === 'loaded';
  const unrouted = of.rules.filter((r) => of.notifies && r.routing && routingWords(r.routing) === noRoute).length;
  const warned = of.rules.filter((r) => r.warnings?.length).length;
  return (
    <>
      {of.warnings?.map((w) => <Banner key={w}>{w}</Banner>)}
      {of.rules.length > 0 && !of.notifies && <Banner>Alerts are shown here, but nobody is notified, so there is nothing to mute. An operator can set <code>ruler.receivers_file</code> or <code>ruler.alertmanager.urls</code>.</Banner>}
      {of.restricted ? <p class="quiet">Your access is restricted to some namespaces, so you see only SLOs and cannot change them.</p>
        : of.reason && <p class="quiet">You cannot change alerts: {of.reason}.</p>}
      {of.rules.length + firing > 0 && (
        <div class="panel-head alerts-summary">
          <p>
            {firing > 0 ? <span class="bad">{firing} firing</span> : isKnown ? 'None firing' : 'No rule firing'}
            {count('pending') > 0 && `, ${count('pending')} pending`}{count('failing') + count('unused') > 0 && `, ${count('failing') + count('unused')} not evaluated`}
            {warned > 0 && `, ${warned} with a warning`}{unrouted > 0 && `, ${unrouted} without a route`}
          </p>
          <input class="select filter" type="search" aria-label="Filter alerts" placeholder="Filter" value={filter} onInput={(e) => setQuery({ filter: e.currentTarget.value })} />
        </div>
      )}
      <IncidentAlertsPanel of={{ ...ofIncidents, list: incidents }} />
      {of.rules.length === 0 && (
        <p class="panel nothing">
          There are no {isKnown && firing === 0 ? 'alerts' : 'rules'} or SLOs yet.{of.mayEdit && ' Choose “Create alert” under any chart, or “Create” above.'}
        </p>
      )}
      <RuleLists rules={rules} mayEdit={of.mayEdit} changed={changed} />
      {of.rules.length + firing > 0 && filter && rules.length + incidents.length === 0 && <p class="panel nothing">Nothing matches “<bdi>{filter}</bdi>”.</p>}
      {removed.length > 0 && (
        <section class="panel" aria-label="History of removed rules">
          <div class="panel-head"><h2>History of deleted and renamed rules</h2></div>
          <div class="rule-details"><Episodes list={removed} named /></div>
        </section>
      )}
    </>
  );
}
