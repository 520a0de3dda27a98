import type { ComponentChildren } from 'preact';
import type { ErrorShare } from '../../api/errors';
import type { Deployment } from '../../api/versions';
import { useEntryState } from '../../state/history-entry';
import { rangeHref } from '../../state/range';
import { subjectHref } from '../../components/doors';
import { ServiceName } from '../../components/service-name';
import { Sparkline } from '../../components/sparkline';
import type { ErrorGroup, ErrorGroups } from '../../model/answers';
import { countText, isFresh, type Echo, type Failure } from '../../model/error-echoes';
import { causeOf, countedPoints, hasStopped, historyOf, placeOf } from '../../model/error-groups';
import { clockTime } from '../../model/figures';
import { plural } from '../../model/format';
import { serviceSubject } from '../../model/subject';
import { Gapped, GroupCount, GroupLink, PartCount, type Apart } from './parts';

const more = (shares: ErrorShare[], shown: number): string => (shares.length > shown ? ` +${shares.length - shown}` : '');

interface Props {
  failure: Failure;
  all: ErrorGroups;
  marks: readonly Deployment[];
}

/** A group in which errors arose, followed on request by its echoes. unfolded shows those from the start. */
export function FailureRows({ failure, all, marks, unfolded }: Props & { unfolded: boolean }) {
  const [toggled, setToggled] = useEntryState(failure.group.id, false);
  const open = toggled !== unfolded;
  const { echoes } = failure;
  const toggle = echoes.length > 0 && (
    <><button type="button" class="errors-unfold" aria-expanded={open} onClick={() => setToggled(!toggled)}>{plural(echoes.length, 'propagated error')}</button> · </>
  );
  return (
    <>
      <OriginRow failure={failure} all={all} marks={marks} toggle={toggle} />
      {open && echoes.map((e) => <EchoRow key={e.group.id} echo={e} all={all} />)}
    </>
  );
}

export function OriginRow({ failure, all, marks, apart, toggle }: Props & { apart?: Apart; toggle?: ComponentChildren }) {
  const g = failure.group;
  const main = g.services[0].service;
  const versions = g.versions.filter((v) => v.service === main);
  const own = marks.filter((m) => g.services.some((s) => s.service === m.service)).map((m) => (m.at - all.start) / (all.end - all.start));
  const [elsewhere] = failure.elsewhere;
  return (
    <tr class="errors-origin">
      <th scope="row">
        <GroupLink group={g} all={all} apart={apart} />
        {causeOf(g) && <div class="errors-what"><Gapped text={causeOf(g)} /></div>}
        <div class="errors-below">
          {toggle}
          <bdi class="narrow">{main}{more(g.services, 1)} · </bdi>
          {g.place ? <code><Gapped text={placeOf(g)} /></code> : <bdi>{g.operations[0]?.name}{more(g.operations, 1)}</bdi>}
          {g.logged && apart !== 'handled' && ' · logged'}
          {failure.count < g.count && <> · <GroupCount n={g.count} group={g} all={all}>{countText(g.count, g, false)} {g.count === 1 ? 'span' : 'spans'}</GroupCount> in all</>}
          {elsewhere && <> · <a href={rangeHref('/errors', { group: elsewhere.group, ...(elsewhere.refused && { outcome: 'refused' }) })}>{countText(elsewhere.count, g, true)} arose {elsewhere.refused && 'from a refusal '}in <bdi>{elsewhere.service}</bdi></a></>}
        </div>
      </th>
      <td class="wide" title={g.services.map((s) => s.service).join(', ')}>
        <Services group={g} />
        <div class="errors-below"><bdi>{versions.slice(0, 2).map((v) => v.name).join(', ')}{more(versions, 2)}</bdi></div>
      </td>
      <td class="wide"><Sparkline values={countedPoints(g, all)} tone={isFresh(g) && !hasStopped(g, all) ? 'bad' : 'quiet'} marks={own} least={3} /></td>
      <td class="number"><PartCount count={Math.min(failure.count, g.count)} of={g} all={all} isWhole={failure.count >= g.count} /></td>
      <td class={`number wide ${isFresh(g) ? '' : 'quiet'}`} title={historyOf(g, all)}>{g.state === 'ongoing' ? 'earlier' : clockTime(g.since)}</td>
      <td class="number wide quiet">{clockTime(g.last)}</td>
    </tr>
  );
}

function EchoRow({ echo: { group: g, count }, all }: { echo: Echo; all: ErrorGroups }) {
  return (
    <tr class="errors-echo">
      <th scope="row"><span class="sr-only">Propagated: </span><GroupLink group={g} all={all} /></th>
      <td class="wide"><Services group={g} /></td>
      <td class="wide" />
      <td class="number"><PartCount count={count} of={g} all={all} /></td>
      <td class="wide" colSpan={2} />
    </tr>
  );
}

function Services({ group: g }: { group: ErrorGroup }) {
  return <div class="errors-service"><a href={subjectHref(serviceSubject({ name: g.services[0].service }))}><ServiceName name={g.services[0].service} /></a><span class="quiet">{more(g.services, 1)}</span></div>;
}
