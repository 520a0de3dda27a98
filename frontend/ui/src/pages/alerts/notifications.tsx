import { useState } from 'preact/hooks';
import { testReceiver, useNotifications, type Receiver } from '../../api/notifications';
import { Answered } from '../../components/answered';
import { clockTime } from '../../model/figures';
import { plural } from '../../model/format';
import { MuteButton, MuteRow } from './mute';

/** The tenant's receivers and mutes. It is absent if there is no receiver. names are those of the rules. */
export function NotificationsPanel({ names }: { names: string[] }) {
  const got = useNotifications();
  if (got.state === 'loading') return null;
  return (
    <Answered of={got} what="notifications">
      {({ receivers, mutes, mayEdit }) => receivers.length > 0 && (
        <section class="panel notifications" aria-label="Notifications">
          <div class="panel-head">
            <h2>Notifications</h2>
            <MuteButton of={{}} names={names} />
          </div>
          <ul>
            {mutes.map((m) => <MuteRow key={m.id} mute={m} mayEdit={mayEdit} />)}
            {receivers.map((r) => <ReceiverRow key={r.name} receiver={r} mayEdit={mayEdit} />)}
          </ul>
        </section>
      )}
    </Answered>
  );
}

const typeWords: Record<Receiver['type'], string> = { slack: 'Slack', pagerduty: 'PagerDuty', webhook: 'Webhook' };

function statusWords({ type, lastAttempt: last, pending, muted }: Receiver): string {
  const words = [typeWords[type]];
  if (!last) words.push('no alert sent yet');
  else words.push(last.error ? `failed ${clockTime(last.at)}: ${last.error}` : `last delivered ${clockTime(last.at)}`);
  if (pending > 0) words.push(`${plural(pending, 'alert')} waiting`);
  if (muted > 0) words.push(`${plural(muted, 'alert')} muted`);
  return words.join(' · ');
}

function ReceiverRow({ receiver, mayEdit }: { receiver: Receiver; mayEdit: boolean }) {
  const [test, setTest] = useState<{ state: 'sending' | 'sent' | 'failed'; text: string }>();
  const send = (): void => {
    if (test?.state === 'sending') return;
    setTest({ state: 'sending', text: 'Sending a test…' });
    testReceiver(receiver.name).then(
      () => setTest({ state: 'sent', text: 'It accepted a test alert, firing and resolved.' }),
      (err: Error) => setTest({ state: 'failed', text: err.message }));
  };
  const { lastAttempt: last } = receiver;
  return (
    <li aria-label={receiver.name}>
      {last?.error ? <span class="alert-state failing">Failing</span> : <span class={`alert-state ${last ? 'ok' : ''}`}>{last ? 'OK' : 'Ready'}</span>}
      <div>
        <p><b>{receiver.name}</b> <span class="quiet">{statusWords(receiver)}</span></p>
        <p role="status" class={test?.state === 'failed' ? 'bad' : ''}>{test?.text}</p>
      </div>
      {mayEdit && <button type="button" class="button" onClick={send}>Send a test</button>}
    </li>
  );
}
