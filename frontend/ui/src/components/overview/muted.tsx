import { useNotifications } from '../../api/notifications';
import { clockTime } from '../../model/figures';
import { scopeWords } from '../../model/mutes';

/** Says until when something is muted. by has the IDs of the mutes that select it. */
export function Muted({ by }: { by?: string[] }) {
  const got = useNotifications();
  const mutes = got.state === 'loaded' ? got.answer.value.mutes : [];
  const mute = mutes.filter((m) => by?.includes(m.id)).sort((a, b) => b.until - a.until).at(0);
  if (!mute) return null;
  return <span class="review-tag" title={[scopeWords(mute), mute.by, mute.comment].filter(Boolean).join(' · ')}>Muted until {clockTime(mute.until)}</span>;
}
