import { getRuleFiles } from '../../api/alerts';
import { useAnswer } from '../../api/use-answer';
import { Answered } from '../../components/answered';
import { download } from '../../components/download';
import { Icon } from '../../components/icon';
import { Dialog } from './dialog';

/** Offers all rules and objectives as rule files. */
export function Export({ close }: { close: () => void }) {
  const got = useAnswer('files', getRuleFiles);
  return (
    <Dialog title="Export as files" dismiss="Close" close={close}>
      <p>These files have all rules and SLOs. Clew loads them from the directory <code>ruler.path</code>, and then uses them instead of stored rules with the same names.</p>
      <Answered of={got} what="the files">
        {({ files }) => (
          <ul class="rule-files">
            {files.map((f) => <li key={f.name}><button type="button" class="button" onClick={() => download(f.name, 'application/octet-stream', f.text)}><Icon name="download" /><bdi>{f.name}</bdi></button></li>)}
          </ul>
        )}
      </Answered>
    </Dialog>
  );
}
