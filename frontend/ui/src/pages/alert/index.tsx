import { useEffect, useRef, useState } from 'preact/hooks';
import { getRules, saveRule, type Rules, type StoredRule } from '../../api/alerts';
import { getOverview } from '../../api/services';
import { useAnswer } from '../../api/use-answer';
import { announce } from '../../app/announce';
import { refresh } from '../../app/range';
import { currentEnvironment, href, navigate, useLocation } from '../../app/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { Message } from '../../components/message';
import { useTitle } from '../../components/use-title';
import { readSubject, type Subject } from '../../model/alert-subject';
import { inEnvironment } from '../../model/alerts';
import { blank, chosen, conditionOf, draftOf, namingOf, type Draft, type Mistakes } from './draft';
import { kindsOf, measuresOf, spanKinds, subjectName } from './measures';
import { PreviewPanel } from './preview';
import { EnvironmentField, Name, ServiceFields, What, When } from './steps';

/** The editor. It creates an alert or objective for the subject in the URL, or edits the stored rule with the ID in it. */
export default function AlertPage() {
  const { query } = useLocation();
  const id = query.get('id');
  const got = useAnswer(`rules ${id}`, getRules);
  useTitle(id ? 'Edit alert' : 'Create alert');
  const back = <div class="actions"><a class="button" href={href('/alerts')}>All alerts</a></div>;
  return (
    <Answered of={got} what="alerts">
      {(rules) => {
        const old = rules.rules.find((r) => r.stored?.id === id)?.stored;
        if (!rules.mayEdit) return <Message title="You cannot change alerts">The reason: {rules.reason}.{back}</Message>;
        if (id && !old) return <Message title="This rule no longer exists">Somebody has deleted it.{back}</Message>;
        return <Editor key={query.toString()} rules={rules} old={old} params={query} />;
      }}
    </Answered>
  );
}

const steps = ['What to watch', 'When to fire', 'Name and save'];

const day = 86_400_000;

function subjectOf(old: StoredRule): Subject {
  const o = old.objective;
  return o ? { of: 'service', service: { name: o.service }, operation: o.normalizedOperation ?? o.spanName, kind: o.kinds?.length === 1 ? o.kinds[0] : undefined } : { of: 'query', q: '', unit: '' };
}

function Editor({ rules, old, params }: { rules: Rules; old?: StoredRule; params: URLSearchParams }) {
  const [first] = useState(() => (old ? subjectOf(old) : readSubject(params)));
  const [subject, setSubject] = useState(first);
  const [edits, setEdits] = useState<Partial<Draft>>(() =>
    (old ? draftOf(old) : first.of === 'query' ? { choice: 'query', query: first.q, unit: first.unit } : { choice: params.get('measure') ?? 'errors' }));
  const [step, setStep] = useState(0);
  const [tried, setTried] = useState(false);
  const [saving, setSaving] = useState<{ error?: string }>();
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => { if (step > 0) heading.current!.focus(); }, [step]);

  // The service's last day says which spans are its calls, and suggests thresholds.
  const service = subject.of === 'service' ? subject : undefined;
  const overview = useAnswer(JSON.stringify(service?.service ?? null), async (signal) => {
    if (!service?.service.name) return { value: undefined, incomplete: null };
    return getOverview({ from: Date.now() - day, to: Date.now() }, service.service, signal);
  });
  const known = overview.state === 'loaded' ? overview.answer.value : undefined;
  const row = service?.operation === undefined ? known?.services[0] : known?.operations?.find((r) => r.name === service.operation && r.kind === (service.kind ?? r.kind));

  const measures = old ? [] : measuresOf(subject, row);
  const measure = edits.choice === 'query' || edits.choice === 'objective' ? undefined : measures.find((m) => m.key === edits.choice) ?? measures[0];
  // A sum has no labels, and Alertmanager often routes by service.
  const labels = measure && service && /^\S(.*\S)?$/.test(service.service.name) ? `service=${service.service.name}` : '';
  const draft: Draft = { ...blank, labels, environment: currentEnvironment(), ...(measure && chosen(measure)), ...edits, ...(measure && { choice: measure.key }) };
  const isObjective = draft.choice === 'objective';
  const text = measure ? measure.query(draft.window) : draft.query.trim();
  const calls = old?.objective && subject === first ? old.objective
    : { service: service?.service.name ?? '', normalizedOperation: service?.operation, kinds: service && (kindsOf(service, row) ?? spanKinds) };
  const title = [subjectName(subject), isObjective ? 'objective' : measure?.title.toLowerCase()].filter(Boolean).join(' ');
  const name = draft.name ?? (title && title + inEnvironment(draft.environment)).slice(-200);
  const { condition, mistakes: ofCondition } = conditionOf(draft, text, calls);
  const { naming, mistakes: ofNaming } = namingOf(draft, name, old);
  const mistakes: Mistakes = [draft.choice === 'query' && !text ? { query: 'Enter a query.' } : {}, ofCondition, ofNaming][step];
  const valid = Object.keys(mistakes).length === 0;
  const ready = overview.state !== 'loading' && (draft.choice === 'query' || service?.service.name !== '');
  const form = { draft, change: (fields: Partial<Draft>) => setEdits({ ...edits, ...fields }), mistakes: tried || (step === 1 && (isObjective || draft.threshold)) ? mistakes : {} };

  const go = (to: number): void => {
    setStep(to);
    setTried(false);
    setSaving(undefined);
  };
  const submit = (e: Event): void => {
    e.preventDefault();
    if (!valid) return setTried(true);
    if (step < 2) return go(step + 1);
    setSaving({});
    saveRule({ ...naming, ...condition }).then((saved) => {
      announce(`Saved ${saved.name}`);
      refresh();
      navigate(href('/alerts'), { replace: true });
    }, (err: Error) => setSaving({ error: err.message }));
  };
  return (
    <form class="page alert-editor" onSubmit={submit} noValidate>
      <header class="page-head">
        <h1>{old ? <>Edit <bdi>{old.name}</bdi></> : isObjective ? 'Create an objective' : 'Create an alert'}</h1>
        {!old && <p class="quiet"><bdi>{subjectName(subject)}</bdi></p>}
      </header>
      <ol class="alert-steps">{steps.map((s, i) => <li key={s} aria-current={i === step ? 'step' : undefined}>{s}</li>)}</ol>
      <section class="panel">
        <h2 ref={heading} tabIndex={-1}>{steps[step]}{step > 0 && measure && <span class="quiet">: {measure.title}</span>}</h2>
        {step === 0 && service && (draft.choice !== 'query' || !service.service.name) && <ServiceFields subject={service} operations={known?.operations ?? []} set={setSubject} />}
        {step === 0 && <EnvironmentField form={form} />}
        {step === 0 && <What form={form} measures={measures} query={text} offers={{ query: !old?.objective, objective: service !== undefined }} />}
        {measure?.key === 'errors' && measures.some((m) => m.key === 'connections') && (
          <Banner>The error ratio counts only calls, and a service without a connection may make none. To hear of an outage, also create an alert on <b>Failed connections</b>.</Banner>
        )}
        {isObjective && known?.serviceNamespaces && <Banner>An objective counts the services of this name in all namespaces together.</Banner>}
        {isObjective && row?.now.httpErrors ? <Banner>Some of these calls have an HTTP status of 5xx but no error status. The charts count them as errors, and an objective does not.</Banner> : null}
        {step === 1 && <When form={form} query={text} />}
        {step === 1 && (valid ? <PreviewPanel of={condition} /> : <p class="alert-preview nothing">Complete the fields to see when this would have fired.</p>)}
        {step === 2 && <Name form={form} name={name} />}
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
