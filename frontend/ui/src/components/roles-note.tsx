import { rolesNote, type Lack } from '../api/lacks';
import type { Loaded } from '../api/use-answer';

/** Says where the numbers of an answer may count other spans as requests. */
export function RolesNote({ of }: { of: Loaded<{ lacks?: Lack[] }> }) {
  const note = of.state === 'loaded' && rolesNote(of.answer.value);
  return note ? <p class="quiet">Note: {note}.</p> : null;
}
