// Proposes the values of a new rule. The server tries them on the last week, in which it may fire only during incidents.
import { getProposal, type Period, type Proposal } from '../../api/alerts';
import { getIncidents } from '../../api/incidents';
import { useAnswer } from '../../api/use-answer';
import { goodPercent } from '../../model/alerts';
import type { Incident } from '../../model/answers';
import { present } from '../../model/clock';
import { plural } from '../../model/format';
import { isCause } from '../../model/health';
import { endOf } from '../../model/incidents';
import { inputText, type Condition, type Draft } from './draft';
import { typingPause } from './preview';

export interface Question {
  /** The rule with a first guess, for each window that it may have. The shortest that is quiet is proposed. */
  windows: [string, Condition][];
  /** The service or dependency whose incidents may fire it. By default, all may. */
  service?: string;
  operation?: string;
  /** The key of its measure, such as errors or p95. */
  measure?: string;
  /** The incident that it is made for. By default, that is an open one in the same calls and measure. */
  watched?: Period;
}

interface Proposed {
  fields: Partial<Draft>;
  why: string;
}

/** The target in percent for calls whose past is not known. */
const cautious = '99';

/** Without the incidents, all of the week counts as calm. The proposal is then still quiet. */
async function incidentsOf({ service = '', windows }: Question, signal: AbortSignal): Promise<Incident[]> {
  const start = new Date(present() - 7 * 86_400_000).toISOString();
  const params = { start, examine: 'true', service, environment: windows[0][1].environment ?? '' };
  const incidents = await getIncidents(params, signal).then((a) => a.value.incidents, () => []);
  return incidents.filter((i) => i.review?.status !== 'dismissed');
}

const periodOf = (i: Incident): Period => ({ since: i.since, until: endOf(i) });

function isAbout({ service = '', operation, measure }: Question, i: Incident): boolean {
  const f = i.finding;
  const isSurge = f.measure === 'rate' && f.now > f.before; // the rule fires on few calls
  return !endOf(i) && !isSurge && isCause(f, { name: service }) && f.measure === measure && (!operation || f.operation === operation);
}

function ofObjective({ target, minCalls, calls = 0, badCalls = 0 }: Proposal): Proposed {
  if (!target) return { fields: { target: cautious }, why: 'There are no calls in calm times to propose a target from.' };
  const text = inputText('ratio', target);
  return {
    fields: { target: text, ...(minCalls && { minCalls: String(minCalls) }) },
    why: `Proposed: ${text} %, because ${goodPercent(calls, badCalls)} of ${plural(Math.round(calls), 'call')} in calm times were good, and it stays quiet then.`,
  };
}

async function propose(q: Question, signal: AbortSignal): Promise<Proposed> {
  await typingPause();
  const found = await incidentsOf(q, signal);
  const incidents = found.map(periodOf);
  const watched = q.watched ?? found.filter((i) => isAbout(q, i)).map(periodOf)[0];
  let best: Proposed | undefined;
  let least = Infinity;
  for (const [window, rule] of q.windows) {
    const p = await getProposal({ rule: { name: '', ...rule }, incidents, watched }, signal);
    if (!rule.alert) return ofObjective(p);
    if (p.threshold === undefined) return { fields: {}, why: 'There are no past calls to propose a threshold from.' };
    const fields = { window, threshold: inputText(rule.alert.unit ?? '', p.threshold) };
    if (!p.noise) return { fields, why: 'Proposed because it stays quiet in calm times.' };
    if (p.noise < least) best = { fields, why: 'No useful threshold is quiet and steady. This one comes closest.' };
    least = Math.min(least, p.noise);
  }
  return best!;
}

/** Returns no fields without a question, and undefined while it is being answered. */
export function useProposal(q?: Question): Proposed | undefined {
  const got = useAnswer(JSON.stringify(q ?? null), async (signal) => ({ value: q && await propose(q, signal), incomplete: null }));
  if (!q) return { fields: {}, why: '' };
  if (got.state !== 'failed') return got.state === 'loaded' ? got.answer.value : undefined;
  return { fields: q.windows[0][1].objective ? { target: cautious } : {}, why: `This is only a guess. ${got.error.message}` };
}
