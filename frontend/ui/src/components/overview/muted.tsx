import { useNotifications } from '../../api/notifications';
import { clockTime } from '../../model/figures';
import { scopeWords, selects, type Target } from '../../model/mutes';

/** Says until when some alerts are muted. It renders nothing unless one mute selects them all. */
export function Muted({ of }: { of: Target[] }) {
  const got = useNotifications();
  const mutes = got.state === 'loaded' ? got.answer.value.mutes : [];
  const mute = mutes.filter((m) => of.every((target) => selects(m, target))).sort((a, b) => b.until - a.until).at(0);
  if (!mute) return null;
  return <span class="review-tag" title={[scopeWords(mute), mute.by, mute.comment].filter(Boolean).join(' · ')}>Muted until {clockTime(mute.until)}</span>;
}
