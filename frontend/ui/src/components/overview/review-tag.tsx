import type { Review } from '../../model/answers';
import { reviewWords } from '../../model/incidents';

export function ReviewTag({ of }: { of?: Review }) {
  return of ? <span class="review-tag">{reviewWords[of.status]}{of.by && <> by <bdi>{of.by}</bdi></>}</span> : null;
}
