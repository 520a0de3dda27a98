import { parseTraceID } from '../../model/ids';

/** The trace in what a person pastes: its ID, a traceparent, or the address of its page. */
export function pastedTrace(text: string): string | null {
  const bare = text.replace(/^[\s"'`<]+|[\s"'`>,;.]+$/g, '');
  const within = /\/traces?\/([0-9a-f]{1,32})(?:[/?#]|$)/i.exec(bare) ?? /(?:^|[\s:=])[0-9a-f]{2}-([0-9a-f]{32})-[0-9a-f]{16}-[0-9a-f]{2}$/i.exec(bare);
  return parseTraceID(within?.[1] ?? (bare.length === 36 ? bare.replaceAll('-', '') : bare));
}
