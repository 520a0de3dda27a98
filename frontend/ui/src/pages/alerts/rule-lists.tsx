import { getRules } from '../../api/alerts';
import { useCached } from '../../api/use-cached';
import { useRange } from '../../state/range';
import { useRefreshing } from '../../components/use-refreshing';
import { useVisibleRows } from '../../components/use-visible-rows';
import type { Rule } from '../../model/answers';
import { plural } from '../../model/format';
import { RuleRow } from './row';

/** Loads the tenant's rules, and keeps them current. */
export function useRules() {
  const got = useCached('rules', useRange().version, getRules);
  // A new rule is evaluated within seconds.
  useRefreshing(got.state === 'loaded' && got.answer.value.rules.some((r) => r.state === 'new') ? 2000 : 15_000);
  return got;
}

interface Props {
  rules: Rule[];
  mayEdit: boolean;
  changed: () => void;
}

/** Each unfolded rule runs a query for its chart, so only this many of the firing ones start unfolded. */
const unfoldedAtFirst = 5;

const isObjective = (r: Rule): boolean => Boolean(r.objective ?? r.stored?.objective);

/** Lists the alerts, and then the objectives. */
export function RuleLists({ rules, ...row }: Props) {
  const open = rules.length === 1 ? rules : rules.filter((r) => r.state === 'firing').slice(0, unfoldedAtFirst);
  return (
    <>
      <List title="alert" rules={rules.filter((r) => !isObjective(r))} open={open} {...row} />
      <List title="SLO" rules={rules.filter(isObjective)} open={open} {...row} />
    </>
  );
}

function List({ title, rules, open, ...row }: Props & { title: string; open: Rule[] }) {
  const [shown, end] = useVisibleRows(rules.length);
  if (rules.length === 0) return null;
  // Rule files may repeat a name.
  const seen = new Map<string, number>();
  const keyOf = (r: Rule): string => r.stored?.id ?? `${r.name} ${seen.set(r.name, (seen.get(r.name) ?? 0) + 1).get(r.name)}`;
  return (
    <section class="panel" aria-label={title === 'alert' ? 'Alerts' : 'SLOs'}>
      <div class="panel-head"><h2>{plural(rules.length, title)}</h2></div>
      {rules.slice(0, shown).map((r) => <RuleRow key={keyOf(r)} rule={r} open={open.includes(r)} {...row} />)}
      <div ref={end} />
    </section>
  );
}
