import { useState } from 'preact/hooks';
import { plural } from '../../../model/format';
import { beginning, type LaidOut } from '../../../model/layout';
import type { Piece } from '../../../model/layout/piece';
import { withoutLibraries } from '../../../model/layout/stack';

/** The amount of text shown initially. */
const firstLines = 16;
const firstCharacters = 2000;

/** Text with more runs than this is not highlighted. */
const mostPieces = 3000;

const textOf = (pieces: Piece[]): string => pieces.map((p) => p.text).join('');

/** Shows SQL, JSON or a stack trace, formatted or raw. */
export function LaidOutText({ laid, sent }: { laid: LaidOut; sent: string }) {
  const [all, setAll] = useState(false);
  const [raw, setRaw] = useState(false);
  const pieces = raw ? [{ text: sent }] : laid.pieces;
  const whole = textOf(pieces);
  const first = beginning(laid.language === 'stack trace' ? withoutLibraries(pieces) : pieces, firstLines, firstCharacters);
  const shown = !all ? first : pieces.length > mostPieces ? [{ text: whole }] : pieces;
  return (
    <>
      <pre class="laid-out" dir="ltr">{shown.map((p, k) => (p.kind ? <span key={k} class={`laid-${p.kind}`}>{p.text}</span> : p.text))}</pre>
      <p class="laid-foot">
        <span class="of">{laid.language}</span>
        {textOf(first) !== whole && (
          <button type="button" class="text-link" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'less' : `all of ${plural(whole.split('\n').length, 'line')}`}</button>
        )}
        {textOf(laid.pieces) !== sent.trimEnd() && <button type="button" class="text-link" onClick={() => setRaw(!raw)}>{raw ? 'formatted' : 'as sent'}</button>}
      </p>
    </>
  );
}
