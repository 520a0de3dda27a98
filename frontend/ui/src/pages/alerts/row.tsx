import { useState } from 'preact/hooks';
import { deleteRule, type RuleState } from '../../api/alerts';
import type { Objective } from '../../api/objectives';
import { announce } from '../../state/announce';
import { refresh } from '../../state/range';
import { href } from '../../state/router';
import { Icon } from '../../components/icon';
import { Budget, objectiveWords } from '../../components/overview/budget';
import { EpisodeWords, TracesLink } from '../../components/overview/firing';
import { Muted } from '../../components/overview/muted';
import { episodesOf, goodPercent, inEnvironment, kindWords, thresholdText, timeWords, titleOf } from '../../model/alerts';
import type { Episode, Rule } from '../../model/answers';
import { present } from '../../model/clock';
import { clockTime } from '../../model/figures';
import { plural } from '../../model/format';
import { RecentChart } from './chart';
import { Dialog } from './dialog';
import { MuteButton } from './mute';
import { Receivers } from './receivers';
import { ThresholdButton } from './threshold';

const stateWords: Record<RuleState | Episode['state'] | 'ended', string> = {
  firing: 'Firing', pending: 'Pending', failing: 'Failing', ok: 'OK', new: 'Starting', unused: 'Unused', resolved: 'Resolved', ended: 'Ended',
};

export const State = ({ of }: { of: keyof typeof stateWords }) => <span class={`alert-state ${of}`}>{stateWords[of]}</span>;

function conditionOf({ stored, objective: o, for: wait, environment }: Rule): string {
  if (o) return `${[o.service, o.operation ?? o.normalizedOperation].filter(Boolean).join(' › ')}: ${objectiveWords(o)}`;
  const a = stored?.alert;
  return (a ? `${a.op === '>' ? 'Above' : 'Below'} ${thresholdText(a.unit, a.threshold)}` : 'Its query matches') + (wait ? ` for ${wait}` : '') + inEnvironment(environment);
}

const attainmentWords = ({ total: t }: Objective): string => (t?.calls ? `${goodPercent(t.calls, t.failed + t.slow)} good ` : '');

/** One rule or objective. It unfolds to its chart, its alerts and history. */
export function RuleRow({ rule, mayEdit, open, changed }: { rule: Rule; mayEdit: boolean; open: boolean; changed: () => void }) {
  const [toggled, setToggled] = useState<boolean>();
  const unfolded = toggled ?? open;
  const { stored, objective } = rule;
  const episodes = episodesOf(rule);
  return (
    <article class="rule" aria-label={rule.name}>
      <div class="rule-head">
        <State of={rule.state} />
        <div class="rule-name">
          <h3><button type="button" aria-expanded={unfolded} onClick={() => setToggled(!unfolded)}><Icon name={unfolded ? 'down' : 'right'} /><bdi>{rule.name}</bdi></button></h3>
          <Muted by={rule.mutes} />
          <Receivers routing={rule.routing} />
          <p class="quiet"><bdi>{conditionOf(rule)}</bdi></p>
        </div>
        <div class="rule-budget">{objective && <a href={href('/objective', { name: rule.name })}>{attainmentWords(objective)}<Budget of={objective} /></a>}</div>
        <Week rule={rule} />
        <div class="rule-actions">
          {rule.file && <span class="quiet" title={`Only the operator can change ${rule.file}`}>From a file</span>}
          <MuteButton of={{ name: rule.name }} mutes={rule.mutes} names={[rule.name]} />
          {stored?.alert && mayEdit && <ThresholdButton rule={stored} alert={stored.alert} />}
          {stored && mayEdit && <a class="button" href={href('/alert', { id: stored.id! })}>Edit</a>}
          {stored && mayEdit && <Delete id={stored.id!} name={rule.name} changed={changed} />}
        </div>
      </div>
      {rule.error && <p class="rule-problem bad">Not evaluated: <bdi>{rule.error}</bdi></p>}
      {rule.warnings?.map((w) => <p key={w} class="rule-problem"><Icon name="warning" /> <bdi>{w}</bdi></p>)}
      {unfolded && (
        <div class="rule-details">
          {rule.state !== 'unused' && <RecentChart rule={rule} />}
          {episodes.length > 0 ? <Episodes list={episodes} /> : <p class="quiet">It has no history of firing.</p>}
          {rule.omittedAlerts && <p class="quiet">{plural(rule.omittedAlerts, 'more active alert')} not shown.</p>}
          {rule.query && <details><summary>Query</summary><pre>{rule.query}</pre></details>}
          <p class="quiet">
            {rule.file && <>Defined in <bdi>{rule.file}</bdi>, so it is read-only here.</>}
            {stored && <>Last saved {clockTime(stored.at!)}{stored.by && <> by <bdi>{stored.by}</bdi></>}.</>}
          </p>
        </div>
      )}
    </article>
  );
}

const week = 7 * 86_400_000;

/** Shows when the rule fired in the last week. */
function Week({ rule }: { rule: Rule }) {
  const now = present();
  const fired = episodesOf(rule).filter((e) => e.state !== 'pending' && (e.resolvedAt ?? now) > now - week);
  const x = (at: number): number => Math.min(99, Math.max(0, 100 - ((now - at) / week) * 100));
  return (
    <div class="rule-week">
      <svg viewBox="0 0 100 8" preserveAspectRatio="none" aria-hidden="true">
        {fired.map((e, i) => <rect key={i} x={x(e.since)} width={x(e.resolvedAt ?? now) - x(e.since) + 1} height="8" />)}
      </svg>
      <span class="quiet">{fired.length === 0 ? 'No alerts' : plural(fired.length + (rule.omittedAlerts ?? 0), 'alert')} in 7 days</span>
    </div>
  );
}

/** The number of alerts shown initially. */
const first = 10;

/** Lists alerts. With named, each has the name of its rule. */
export function Episodes({ list, named }: { list: Episode[]; named?: boolean }) {
  const [all, setAll] = useState(false);
  return (
    <>
      <ul class="episodes">
        {(all ? list : list.slice(0, first)).map((e, i) => (
          <li key={i}>
            <State of={e.outcome ? 'ended' : e.state} />
            <p><b><bdi>{named ? titleOf(e) : kindWords(e.labels)}</bdi></b> {timeWords(e.since, e.resolvedAt)} <span class="quiet"><EpisodeWords of={e} /></span> {!e.resolvedAt && <Muted by={e.mutes} />} <Receivers delivery={e.delivery} /></p>
            <TracesLink of={e} />
          </li>
        ))}
      </ul>
      {list.length > first && !all && <button type="button" class="button" onClick={() => setAll(true)}>{list.length - first} more</button>}
    </>
  );
}

function Delete({ id, name, changed }: { id: string; name: string; changed: () => void }) {
  const [asks, setAsks] = useState(false);
  const [error, setError] = useState('');
  const remove = (): Promise<void> => deleteRule(id).then(() => {
    announce(`Deleted ${name}`);
    refresh();
    document.getElementById('main')!.focus();
  }, (err: Error) => {
    setError(err.message);
    changed();
  });
  return (
    <>
      <button type="button" class="button" onClick={() => setAsks(true)}>Delete</button>
      {asks && (
        <Dialog title={`Delete ${name}?`} dismiss="Cancel" close={() => setAsks(false)} action={<button type="button" class="button primary" onClick={remove}>Delete</button>}>
          <p>Its firing alerts resolve, and it is no longer evaluated.</p>
          {error && <p class="bad" role="alert">{error}</p>}
        </Dialog>
      )}
    </>
  );
}
