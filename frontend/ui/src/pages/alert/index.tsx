import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { getRules, saveRule, type Rules, type StoredRule } from '../../api/alerts';
import { getOverview } from '../../api/services';
import { useAnswer } from '../../api/use-answer';
import { announce } from '../../state/announce';
import { refresh } from '../../state/range';
import { currentEnvironment, href, navigate, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { Message } from '../../components/message';
import { useTitle } from '../../components/use-title';
import { readSubject, type Subject } from '../../model/alert-subject';
import { inEnvironment } from '../../model/alerts';
import { present } from '../../model/clock';
import { findOperation } from '../../model/roles';
import { steps, useEntered } from './address';
import { blank, chosen, conditionOf, isTraceQL, keepUnchanged, namingOf, parseThreshold, type Draft, type Mistakes } from './draft';
import { hasRequests, kindsOf, measuresOf, spanKinds, subjectName, type Measure } from './measures';
import { draftFor, originOf } from './origin';
import { PreviewPanel } from './preview';
import { RoutingLine } from './routing';
import { EnvironmentField, Name, ServiceFields, What, When } from './steps';
import { useProposal, type Question } from './use-proposal';

/** The editor. It creates an alert or objective for the subject in the URL, or edits the stored rule with the ID in it. */
export default function AlertPage() {
  const id = useLocation().query.get('id');
  const got = useAnswer(`rules ${id}`, getRules);
  useTitle(id ? 'Edit alert' : 'Create alert');
  const back = <div class="actions"><a class="button" href={href('/alerts')}>All alerts</a></div>;
  return (
    <Answered of={got} what="alerts">
      {(rules) => {
        const old = rules.rules.find((r) => r.stored?.id === id)?.stored;
        if (!rules.mayEdit) return <Message title="You cannot change alerts">The reason: {rules.reason}.{back}</Message>;
        if (id && !old) return <Message title="This rule no longer exists">Somebody has deleted it.{back}</Message>;
        return <Editor key={id} rules={rules} old={old} />;
      }}
    </Answered>
  );
}

const day = 86_400_000;

/** The windows that a proposal tries. */
const windows = ['5m', '15m', '30m', '1h'];

/** Returns the fields with which a new rule for a subject starts. */
function newDraft(subject: Subject, measure: Measure | undefined, choice: string): Draft {
  const draft = { ...blank, choice, environment: currentEnvironment(), ...(measure && chosen(measure)) };
  if (subject.of === 'query') return { ...draft, query: subject.q, unit: subject.unit };
  // A sum has no labels, and Alertmanager often routes by service.
  return measure && subject.of === 'service' && /^\S(.*\S)?$/.test(subject.service.name) ? { ...draft, labels: `service=${subject.service.name}` } : draft;
}

function Editor({ rules, old }: { rules: Rules; old?: StoredRule }) {
  const { params, revision, edits, change, choose, setSubject, watched, ...place } = useEntered(old?.revision);
  const origin = useMemo(() => old && originOf(old), [old]);
  // The rule's own query and calls hold until the user chooses another subject.
  const kept = params.has('of') ? undefined : origin;
  const subject = kept?.subject ?? readSubject(params);
  const [triedStep, setTriedStep] = useState<number>();
  const [saving, setSaving] = useState<{ error?: string }>();

  // The service's last day says which spans are its calls, and suggests thresholds.
  const service = subject.of === 'service' ? subject : undefined;
  const overview = useAnswer(JSON.stringify(service?.service ?? null), async (signal) => {
    if (!service?.service.name) return { value: undefined, incomplete: null };
    return getOverview({ from: present() - day, to: present() }, service.service, signal);
  });
  const known = overview.state === 'loaded' ? overview.answer.value : undefined;
  const row = service?.operation === undefined ? known?.services[0] : findOperation(known?.operations, service);
  // A stored rule keeps its way of counting.
  const requests = Boolean(!old || old.requests) && (kept !== undefined || hasRequests(subject, row));

  const measures = old?.objective ? [] : measuresOf(subject, row && { ...row, sidecars: known?.services[0]?.sidecars }, requests).map((m) => (m.key === kept?.measure?.key ? kept.measure : m));
  const choice = edits.choice ?? origin?.draft.choice ?? (subject.of === 'query' ? 'query' : params.get('measure') ?? 'errors');
  const isObjective = choice === 'objective';
  const measure = choice === 'query' || isObjective ? undefined : measures.find((m) => m.key === choice) ?? measures[0];
  const guess = params.get('guess');
  const first = origin ? draftFor(origin, subject) : { ...newDraft(subject, measure, choice), ...(guess && { threshold: guess }) };
  const entered: Draft = { ...first, ...edits, ...(measure && { choice: measure.key }) };
  const queryOf = (window: string): string => (measure ? measure.query(window) : entered.query.trim());
  const calls = (kept && old?.objective) ?? { service: service?.service.name ?? '', normalizedOperation: service?.operation, kinds: service && (kindsOf(service, row) ?? (requests ? undefined : spanKinds)) };
  // Clew proposes values until the user has entered or accepted this one.
  const decisive = isObjective ? 'target' : 'threshold';
  const hasGuess = isObjective || parseThreshold(entered.unit, entered.threshold) !== null;
  const proposes = !old && place.step > 0 && edits[decisive] === undefined && hasGuess;
  const question = (): Question => {
    const choosesWindow = edits.window === undefined && !isObjective && (measure || isTraceQL(entered.query));
    const ruleOf = (window: string) => conditionOf({ ...entered, window, target: '99' }, queryOf(window), calls, requests).condition;
    const name = subject.of === 'dependency' ? subject.name : service?.service.name;
    return { windows: (choosesWindow ? windows : [entered.window]).map((w) => [w, ruleOf(w)]), service: name, operation: service?.operation, measure: measure?.key, watched };
  };
  const proposal = useProposal(proposes && overview.state !== 'loading' ? question() : undefined);
  const awaitsProposal = proposes && (overview.state === 'loading' || !proposal);
  const proposed = proposal?.fields;
  const draft: Draft = { ...entered, ...proposed, ...edits, choice: entered.choice, ...(awaitsProposal && { [decisive]: '' }) };
  const text = queryOf(draft.window);
  const title = [subjectName(subject), isObjective ? 'SLO' : measure?.title.toLowerCase()].filter(Boolean).join(' ');
  const name = draft.name ?? (title && title + inEnvironment(draft.environment)).slice(-200);
  const { condition, mistakes: ofCondition } = conditionOf(draft, text, calls, requests);
  const { naming, mistakes: ofNaming } = namingOf(draft, name, old);
  const byStep: Mistakes[] = [!isObjective && !text ? { query: 'Enter a query.' } : {}, ofCondition, ofNaming];
  // The browser's history may lead to a step behind one that has a mistake.
  const step = byStep.findIndex((m, i) => i === place.step || Object.keys(m).length > 0);
  const valid = Object.keys(byStep[step]).length === 0;
  const ready = overview.state !== 'loading' && !awaitsProposal && (choice === 'query' || service?.service.name !== '');
  const showsMistakes = triedStep === step || (step === 1 && !awaitsProposal && (isObjective || draft.threshold));
  const changeHere = (fields: Partial<Draft>): void => {
    if (step !== place.step) place.go(step); // or the form would jump ahead as soon as the mistake is gone
    if (!old && 'choice' in fields && 'threshold' in fields) choose(fields);
    else change(decisive in fields ? { ...proposed, ...edits, ...fields } : fields);
  };
  const form = { draft, change: changeHere, mistakes: showsMistakes ? byStep[step] : {} };
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => { if (step > 0) heading.current!.focus(); }, [step]);

  const go = (to: number): void => {
    // Suggested values follow the data, and must not change once the user has accepted them.
    if (to === 2) change({ ...proposed, ...edits, [decisive]: draft[decisive] });
    place.go(to);
    setTriedStep(undefined);
    setSaving(undefined);
  };
  const submit = (e: Event): void => {
    e.preventDefault();
    if (!valid) return setTriedStep(step);
    if (step < 2) return go(step + 1);
    setSaving({});
    saveRule({ ...naming, revision, ...(old ? keepUnchanged(condition, old) : condition) }).then((saved) => {
      announce(`Saved ${saved.name}`);
      refresh();
      navigate(href('/alerts'), { replace: true });
    }, (err: Error) => setSaving({ error: err.message }));
  };
  return (
    <form class="page alert-editor" onSubmit={submit} noValidate>
      <header class="page-head">
        <h1>{old ? <>Edit <bdi>{old.name}</bdi></> : isObjective ? 'Create an SLO' : 'Create an alert'}</h1>
        <p class="quiet"><bdi>{subjectName(subject)}</bdi></p>
      </header>
      <ol class="alert-steps">{steps.map((s, i) => <li key={s} aria-current={i === step ? 'step' : undefined}>{s}</li>)}</ol>
      <section class="panel">
        <h2 ref={heading} tabIndex={-1}>{steps[step]}{step > 0 && measure && <span class="quiet">: {measure.title}</span>}</h2>
        {step === 0 && service && (draft.choice !== 'query' || !service.service.name) && <ServiceFields subject={service} operations={known?.operations ?? []} set={setSubject} />}
        {step === 0 && <EnvironmentField form={form} />}
        {step === 0 && <What form={form} measures={measures} query={text} offers={{ query: !old?.objective, objective: service !== undefined && !old?.alert }} />}
        {isObjective && known?.serviceNamespaces && <Banner>An SLO counts the services of this name in all namespaces together.</Banner>}
        {isObjective && !requests && row?.now.httpErrors ? <Banner>Some of these calls have failed without the error status. The charts count them as errors, and an SLO does not.</Banner> : null}
        {step === 1 && <When form={form} query={text} proposal={proposal?.why} />}
        {step === 1 && (valid ? <PreviewPanel of={condition} /> : <p class="alert-preview nothing">{awaitsProposal ? `Reading the past calls, to propose a ${decisive}…` : 'Complete the fields to see when this would have fired.'}</p>)}
        {step === 2 && <Name form={form} name={name} />}
        {step === 2 && valid && rules.notifies && <RoutingLine of={{ ...naming, ...condition }} />}
        {step === 2 && !rules.notifies && <Banner>Clew will show this alert, but notify nobody. An operator can set <code>ruler.receivers_file</code> or <code>ruler.alertmanager.urls</code>.</Banner>}
        {saving?.error && <p class="bad" role="alert">Not saved. {saving.error}</p>}
        <div class="actions">
          <a href={href('/alerts')}>Cancel</a>
          {step > 0 && <button type="button" class="button" onClick={() => go(step - 1)}>Back</button>}
          <button type="submit" class="button primary" disabled={!ready || (saving !== undefined && !saving.error)}>{step < 2 ? 'Next' : 'Save'}</button>
        </div>
      </section>
    </form>
  );
}
