import { useEffect, useState } from 'preact/hooks';
import { announce } from '../state/announce';
import { Icon } from './icon';
import { IconButton } from './icon-button';

/** Returns whether the text has just been copied, and the function that copies it. */
export function useCopy(text: string | (() => string), what: string): [boolean, () => void] {
  const [done, setDone] = useState(false);
  useEffect(() => {
    if (!done) return;
    const timer = setTimeout(() => setDone(false), 1200);
    return () => clearTimeout(timer);
  }, [done]);
  const copy = async () => {
    const ok = await copyText(typeof text === 'string' ? text : text());
    setDone(ok);
    announce(ok ? `Copied ${what}` : 'The browser does not allow copying');
  };
  return [done, copy];
}

/** Without a caption, the button has only an icon. */
export function CopyButton({ text, what, caption }: { text: string | (() => string); what: string; caption?: string }) {
  const [done, copy] = useCopy(text, what);
  if (caption) return <button type="button" class="button" onClick={copy}><Icon name={done ? 'check' : 'copy'} />{caption}</button>;
  return <IconButton icon={done ? 'check' : 'copy'} label={`Copy ${what}`} onClick={copy} />;
}

/** Copies text. navigator.clipboard exists only on https and localhost, and
 * many tracing backends are reached over plain http inside a cluster. */
export async function copyText(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    const area = document.createElement('textarea');
    area.value = text;
    area.className = 'sr-only';
    const back = document.activeElement;
    document.body.append(area);
    area.select();
    const ok = document.execCommand('copy');
    area.remove();
    if (back instanceof HTMLElement) back.focus();
    return ok;
  }
}
