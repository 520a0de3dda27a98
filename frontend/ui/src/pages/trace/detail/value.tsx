import { useState } from 'preact/hooks';
import { byteLength, hexOf, textOf, typeOf } from '../../../model/values';
import { groupDigits } from '../../../model/format';
import { formatSize } from '../../../model/bytes';
import type { OTLPValue } from '../../../model/otlp';

/** Longer text is initially truncated. */
const shortText = 600;

/** Renders a value according to its type, with a type label. */
export function Value({ value }: { value: OTLPValue | undefined }) {
  const type = typeOf(value);
  const named = type !== 'string' && type !== 'empty';
  const before = type === 'array' || type === 'map'; // the label goes first, because these values can be long
  return (
    <span class={`value ${type}`}>
      {before && <span class="type">{type}</span>}
      <Content value={value} />
      {named && !before && <span class="type">{type}</span>}
    </span>
  );
}

function Content({ value }: { value: OTLPValue | undefined }) {
  switch (typeOf(value)) {
    case 'array': {
      const values = value!.arrayValue!.values ?? [];
      return values.length === 0 ? <>[ ]</> : <ol class="items">{values.map((v, k) => <li key={k}><Value value={v} /></li>)}</ol>;
    }
    case 'map': {
      const values = value!.kvlistValue!.values ?? [];
      return values.length === 0 ? <>{'{ }'}</> : (
        <dl class="items">
          {values.map((kv, k) => <div key={k}><dt>{kv.key}</dt><dd><Value value={kv.value} /></dd></div>)}
        </dl>
      );
    }
    case 'bytes': {
      const base64 = value!.bytesValue!;
      return <span title={base64}>{hexOf(base64, 64) || 'no bytes'} <span class="of">{formatSize(byteLength(base64))}</span></span>;
    }
    case 'empty':
      return <span class="of">no value</span>;
    case 'string':
      return value!.stringValue === '' ? <span class="of">empty string</span> : <bdi><Text text={value!.stringValue!} /></bdi>;
    default:
      return <>{textOf(value)}</>;
  }
}

function Text({ text }: { text: string }) {
  const [all, setAll] = useState(false);
  const shown = all || text.length <= shortText ? text : text.slice(0, shortText) + '… ';
  return (
    <>
      {/^https?:\/\/\S+$/.test(text) ? <a href={text} target="_blank" rel="noopener noreferrer">{shown}</a> : shown}
      {shown.length < text.length && <button type="button" class="text-link" onClick={() => setAll(true)}>all {groupDigits(text.length)} characters</button>}
    </>
  );
}
