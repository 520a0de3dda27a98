import type { Objective } from '../../api/objectives';
import { useRange } from '../../state/range';
import { href, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { subjectHref } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { Message } from '../../components/message';
import { Budget, isEstimate, objectiveWords } from '../../components/overview/budget';
import { Muted } from '../../components/overview/muted';
import { TimeChart } from '../../components/time-chart';
import { useTitle } from '../../components/use-title';
import { episodesOf, formatValue, goodPercent, thresholdText } from '../../model/alerts';
import type { Rule } from '../../model/answers';
import { groupDigits } from '../../model/format';
import { fixedRange } from '../../model/time-range';
import { useChart, ValuesChart } from '../alerts/chart';
import { MuteButton } from '../alerts/mute';
import { Receivers } from '../alerts/receivers';
import { Episodes, State } from '../alerts/row';
import { useRules } from '../alerts/rule-lists';
import { hidingFailures, Instrumentation } from '../service/instrumentation';
import { ObjectiveCustomers } from './customers';
import { subjectOf, Windows } from './windows';

/** The page of the objective that the URL names. It covers the objective's own window, whatever the time range. */
export default function ObjectivePage() {
  const name = useLocation().query.get('name') ?? '';
  const got = useRules();
  useTitle(name);
  return (
    <Answered of={got} what="the SLO">
      {({ rules, mayEdit }) => {
        const rule = rules.find((r) => r.name === name && r.objective);
        if (rule?.objective) return <Details rule={rule} of={rule.objective} mayEdit={mayEdit} />;
        return (
          <Message title="No such SLO">
            No SLO is named “<bdi>{name}</bdi>”. It may have been renamed or deleted.
            <div class="actions"><a class="button" href={href('/alerts')}>All alerts</a></div>
          </Message>
        );
      }}
    </Answered>
  );
}

function Details({ rule, of: o, mayEdit }: { rule: Rule; of: Objective; mayEdit: boolean }) {
  const chart = useChart(rule);
  const episodes = episodesOf(rule);
  return (
    <div class="page alerts objective">
      <header class="page-head">
        <h1><bdi>{o.name}</bdi></h1>
        <State of={rule.state} />
        <Muted by={rule.mutes} />
        <Receivers routing={rule.routing} />
        <Estimated from={isEstimate(o.total) ? o.total?.storedCalls : 0} />
        <p class="quiet">
          <a href={subjectHref(subjectOf(o), 'overview', o.environment ? { environment: o.environment } : {})}><bdi>{[o.service, o.operation ?? o.normalizedOperation].filter(Boolean).join(' › ')}</bdi></a>
          : {objectiveWords(o)}
        </p>
        <div class="page-links">
          <MuteButton of={{ name: rule.name }} mutes={rule.mutes} names={[rule.name]} explains />
          {rule.stored?.id && mayEdit && <a class="button" href={href('/alert', { id: rule.stored.id })}>Edit</a>}
        </div>
      </header>
      {rule.error && <Banner>Not evaluated: <bdi>{rule.error}</bdi></Banner>}
      {rule.warnings?.map((w) => <Banner key={w}><bdi>{w}</bdi></Banner>)}
      <Attainment of={o} />
      {!o.ignoreErrors && <BlindSpots of={o} />}
      <Answered of={chart} what="the charts">
        {(c) => c.budgetLeft && (
          <div class="panels">
            <section class="panel" aria-label="Error budget left">
              <div class="panel-head"><h2>Error budget left</h2><p class="headline">of the last {o.window}</p></div>
              <TimeChart still label="Error budget left over time" start={c.start} step={c.step} format={(v) => formatValue('ratio', v)}
                lines={[{ name: 'error budget left', values: c.budgetLeft, color: 'var(--accent)', filled: true }]} />
            </section>
            <section class="panel" aria-label="Bad calls">
              <div class="panel-head"><h2>Bad calls</h2></div>
              <ValuesChart rule={rule} chart={c} />
            </section>
          </div>
        )}
      </Answered>
      {episodes.length > 0 && (
        <section class="panel" aria-label="Alerts">
          <div class="panel-head"><h2>Alerts</h2></div>
          <div class="rule-details"><Episodes list={episodes} /></div>
        </section>
      )}
      <Windows of={o} />
      <ObjectiveCustomers of={o} />
    </div>
  );
}

const day = 86_400_000;

/** Shows the remedy if the SLO cannot see failures. It checks the same time as the SLO's warning, but does not wait for that. */
function BlindSpots({ of: o }: { of: Objective }) {
  const { version } = useRange();
  const range = { ...fixedRange(Number(version) - day, Number(version)), name: '24h', version };
  return <Instrumentation service={{ name: o.service }} range={range} environment={o.environment ?? ''} only={hidingFailures(o.normalizedOperation ?? o.operation)} />;
}

function Attainment({ of: o }: { of: Objective }) {
  if (!o.total?.calls) return <p class="panel nothing">{o.total ? `There were no calls in the last ${o.window}.` : 'Its calls have not been counted yet.'}</p>;
  const bad = o.total.failed + o.total.slow;
  return (
    <dl class="facts">
      <div><dt>Attainment</dt><dd><strong class={o.total.burnRate > 1 ? 'bad' : ''}>{goodPercent(o.total.calls, bad)}</strong> good</dd></div>
      <div><dt>Target</dt><dd><strong>{thresholdText('ratio', o.target)}</strong></dd></div>
      <div><dt>Bad calls</dt><dd><strong>{groupDigits(Math.round(bad))}</strong> of {groupDigits(Math.floor(o.total.calls * (1 - o.target) + 1e-6))} allowed</dd></div>
      <div><dt>Error budget</dt><dd><Budget of={o} /></dd></div>
    </dl>
  );
}
