import { getErrors, type ErrorGroup, type ErrorGroups } from '../../api/errors';
import { useCached } from '../../api/use-cached';
import { useRange, type ShownRange } from '../../app/range';
import { useLocation } from '../../app/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { clockTime } from '../../model/figures';
import { readService, serviceLabel, type ServiceID } from '../../model/services';
import { rangeWords } from '../../model/time-range';
import { GroupView } from './group';
import { GroupList, HandledList, ListHead } from './list';
import { groupHref, GroupLink } from './parts';

const useErrors = (range: ShownRange, service: ServiceID, group: string) =>
  useCached(`errors ${JSON.stringify([range.name, service, group])}`, range.version, (signal) => getErrors(range, service, group, signal));

const groupsOf = (all: ErrorGroups, handled: boolean): ErrorGroup[] => (handled ? all.handled ?? [] : all.groups);

/** The Errors page. It lists the error groups, or shows the group that the URL names. */
export default function ErrorsPage() {
  const { query } = useLocation();
  const range = useRange();
  const service = readService(query, 'service');
  const id = query.get('group')?.trim().toLowerCase() ?? '';
  const handled = query.get('handled') === 'true';
  const got = useErrors(range, service, '');
  const loaded = got.state === 'loaded' ? got.answer.value : undefined;
  return (
    <div class="page errors">
      {id ? <a class="errors-back" href={groupHref('')}>‹ All errors{service.name && <> of <bdi>{serviceLabel(service)}</bdi></>}</a> : <ListHead all={loaded} service={service} />}
      {id && !loaded && <h1 class="sr-only">Errors</h1>}
      <Answered of={got} what="errors">
        {(all) => {
          if (!id) return <><Cuts of={all} /><GroupList all={all} service={serviceLabel(service)} range={range} /><HandledList all={all} range={range} /></>;
          const unlisted = all.cut && !groupsOf(all, handled).some((g) => g.id === id);
          return unlisted ? <Unlisted id={id} handled={handled} service={service} range={range} /> : <Opened all={all} id={id} handled={handled} range={range} />;
        }}
      </Answered>
    </div>
  );
}

/** Fetches a group separately, because a truncated list may have omitted it. */
function Unlisted({ id, handled, service, range }: { id: string; handled: boolean; service: ServiceID; range: ShownRange }) {
  return <Answered of={useErrors(range, service, id)} what="the group">{(all) => <Opened all={all} id={id} handled={handled} range={range} />}</Answered>;
}

function Opened({ all, id, handled, range }: { all: ErrorGroups; id: string; handled: boolean; range: ShownRange }) {
  const group = groupsOf(all, handled).find((g) => g.id === id);
  const successors = groupsOf(all, handled).filter((g) => g.formerId === id);
  const opened = group ?? (successors.length === 1 ? successors[0] : undefined);
  if (!opened && successors.length > 0) {
    return (
      <section class="panel errors-none">
        <h1>This group is now one for each peer</h1>
        {successors.map((g) => <GroupLink key={g.id} group={g} handled={handled} />)}
      </section>
    );
  }
  return (
    <>
      <Cuts of={all} />
      {opened ? <GroupView key={id} group={opened} handled={handled} all={all} range={range} /> : (
        <section class="panel errors-none">
          <h1>No errors in this group</h1>
          <p class="quiet">None occurred in this time range ({rangeWords(range)}). They may have stopped earlier: choose a longer range.</p>
        </section>
      )}
    </>
  );
}

function Cuts({ of }: { of: ErrorGroups }) {
  if (!of.cut) return null;
  return <Banner>{of.countedFrom && <strong>Counts begin at {clockTime(of.countedFrom)}. </strong>}{of.cut.join(' ')}</Banner>;
}
