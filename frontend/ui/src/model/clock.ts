// The present time. Spans have the time of the servers, so a browser whose clock is behind would miss the newest.

/** The precision of HTTP's header Date, in milliseconds. */
const second = 1000;

/** How far the browser's clock is behind at most, in milliseconds. */
let behind = 0;

/** Replaces Date.now() wherever it meets the times of spans or of the server. */
export const present = (): number => Date.now() + behind;

/** Takes the header Date of a response that has just arrived, and reports whether the browser's clock is behind. A date in
 * the past changes nothing, because the response may have been slow or cached. */
export function noteServerTime(date: string | null): boolean {
  const ahead = Date.parse(date ?? '') - Date.now();
  if (ahead > 0) behind = ahead + second;
  else if (ahead > -second) behind = Math.min(behind, ahead + second);
  return ahead > 0;
}
