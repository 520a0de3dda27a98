import { useMemo, useState } from 'preact/hooks';
import { change } from './address';
import { FieldChoice } from './field-choice';
import { Cut, focusPanel, Panel } from './panel';
import { countedOf, type Scene } from './scene';
import { getGroups, mostGroups, type Groups } from '../../api/span-groups';
import { useCached } from '../../api/use-cached';
import type { Deployment } from '../../api/versions';
import { Answered } from '../../components/answered';
import { Count } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { Sparkline } from '../../components/sparkline';
import { drawnTime } from '../../model/columns';
import { formatPercent, formatPercentile } from '../../model/figures';
import { fieldOf, shortField } from '../../model/traceql-query';

const usual = ['resource.service.name', 'span:operation', 'resource.service.version'];

/** Groups the matching spans by one field. estimatedFrom is that of the heatmap, which counts the same spans. */
export function GroupsPanel({ scene, marks, estimatedFrom }: { scene: Scene; marks: Deployment[]; estimatedFrom?: number }) {
  const { by, parts: { spans }, range, columns } = scene;
  const answer = useCached(`explore groups ${range.name} ${JSON.stringify(by)} ${spans}`, scene.slowVersion,
    async (signal) => (by ? getGroups(spans, by, columns, await scene.counting, signal) : { value: null, incomplete: null }));
  const [typed, setTyped] = useState('');
  const group = (field: string): void => {
    setTyped('');
    if (field.trim()) change({ by: fieldOf(field) });
  };
  const groups = answer.state === 'loaded' ? answer.answer.value : null;
  const table = useMemo(() => groups && <Table scene={scene} of={groups} marks={marks} />, [groups, marks, scene.query]);
  const head = (
    <div class="explore-choices">
      {[...new Set([...usual, by])].filter(Boolean).map((field) => (
        <button type="button" class="pill" key={field} title={field} aria-pressed={field === by} onClick={() => change({ by: field === by ? '' : field })}>
          <bdi>{shortField(field)}</bdi>
        </button>
      ))}
      <form class="field group-any" onSubmit={(e) => { e.preventDefault(); group(typed); }}>
        <label class="sr-only" for="group-any">Group by any attribute</label>
        <FieldChoice control={{ id: 'group-any' }} value={typed} empty="Any attribute" spans={spans} time={columns} onChange={setTyped} onPick={group} />
      </form>
    </div>
  );
  return (
    <Panel name="groups" title="Group by" head={<>{head}{by && <Estimated from={estimatedFrom} />}</>} of={answer}>
      {by && <Answered of={answer} what="the groups">{() => table}</Answered>}
    </Panel>
  );
}

const percentile = (seconds: number | null): string => (seconds === null ? '–' : formatPercentile(seconds));

function Table({ scene, of, marks }: { scene: Scene; of: Groups; marks: Deployment[] }) {
  const { from, to } = drawnTime(of.columns);
  const arrivals = marks.filter((m) => m.at > from).map((m) => (m.at - from) / (to - from));
  const name = shortField(scene.by);
  if (of.groups.length === 0) return <p class="explore-note quiet">No spans to group.</p>;
  return (
    <>
      <Cut why={of.cut} />
      <div class="figures-frame">
        <table class="figures">
          <thead>
            <tr>
              <th scope="col"><bdi>{name}</bdi></th><th scope="col" class="explore-wide">Spans over time</th>
              <th scope="col" class="number">Spans</th><th scope="col" class="number">Errors</th>
              {['p50', 'p95'].map((h) => <th scope="col" class="number" key={h}>{h}</th>)}
            </tr>
          </thead>
          <tbody>
            {of.groups.map((g) => (
              <tr key={g.condition}>
                <th scope="row" class="explore-name">
                  <button type="button" class="explore-link" title={`Only ${g.condition}`} onClick={() => { focusPanel('groups'); scene.filter(g.condition); }}>
                    {g.value === null ? <i>not set</i> : <bdi>{g.value || '""'}</bdi>}
                  </button>
                </th>
                <td class="explore-wide group-line"><Sparkline values={g.line} tone="accent" marks={arrivals} label="Spans over time" /></td>
                <td class="number"><Count n={g.spans} of={countedOf(scene, of.columns, g.condition)} /></td>
                <td class="number">
                  {g.failed > 0 ? <><span class="quiet explore-wide">{formatPercent(g.failed / g.spans)} · </span><Count class="bad" n={g.failed} of={{ ...countedOf(scene, of.columns, g.condition), failed: true }} /></> : <span class="quiet">0</span>}
                </td>
                <td class="number">{percentile(g.p50)}</td>
                <td class="number">{percentile(g.p95)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {of.more && <p class="explore-note quiet">These are the {mostGroups} values with the most spans. Add a filter to see others.</p>}
    </>
  );
}
