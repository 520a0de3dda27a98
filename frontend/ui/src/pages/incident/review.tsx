import { useState } from 'preact/hooks';
import { setReview } from '../../api/incidents';
import type { Incident, Review } from '../../model/answers';
import { announce } from '../../state/announce';
import { refresh } from '../../state/range';
import { reviewWords } from '../../model/incidents';

const buttons: { status: Review['status']; text: string; title: string }[] = [
  { status: 'acknowledged', text: 'Acknowledge', title: 'Tell others that somebody works on it. Its alert keeps firing.' },
  { status: 'dismissed', text: 'Dismiss', title: 'Hide its card and resolve its alert, unless it becomes more severe.' },
];

/** Buttons that set the review of an incident. Pressing one again undoes it. readOnly says why the user may not. */
export function ReviewButtons({ incident, readOnly }: { incident: Incident; readOnly?: string }) {
  const [error, setError] = useState('');
  const current = incident.review?.status;
  const toggle = async (status: Review['status']): Promise<void> => {
    const undoes = status === current;
    try {
      await setReview(incident.id, undoes ? null : status);
      setError('');
      announce(undoes ? 'Undone' : reviewWords[status]);
      refresh(); // also the cached answers of other pages
    } catch (err) {
      setError((err as Error).message);
    }
  };
  if (readOnly) return <p class="quiet">You cannot review this incident: {readOnly}.</p>;
  return (
    <>
      {buttons.map(({ status, text, title }) => (
        <button key={status} type="button" class={`button ${status === current ? 'primary' : ''}`} aria-pressed={status === current}
          title={status === current ? 'Press again to undo' : title} onClick={() => toggle(status)}>{text}</button>
      ))}
      {error && <p class="bad" role="alert">{error}</p>}
    </>
  );
}
