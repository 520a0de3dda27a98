import { childrenOf, kindOf, nameOf, serviceOf, type Trace } from './trace';

/** The attributes that name what a span calls, the most telling first. A broker's address says less than its queue. */
const peerNames = [
  'peer.service', 'service.peer.name', 'messaging.destination.name', 'messaging.destination', 'server.address', 'net.peer.name', 'peer.hostname',
  'url.full', 'http.url', 'db.namespace', 'db.name', 'db.system.name', 'db.system', 'network.peer.address', 'net.peer.ip',
];

/** Returns what a client or producer span calls. It is empty if the name of the span says so, or the row below it does. */
export function peerToShow(t: Trace, i: number, isFolded: boolean): string {
  if (!['client', 'producer'].includes(kindOf(t, i))) return '';
  for (const child of childrenOf(t, i)) {
    if (t.service[child] !== t.service[i]) return isFolded ? serviceOf(t, child) : '';
  }
  const textOf = (key: string): string | undefined => {
    const text = t.spans[i].attributes?.find((a) => a.key === key)?.value?.stringValue;
    return text && key.includes('url') ? URL.parse(text)?.host : text;
  };
  const peer = peerNames.map(textOf).find(Boolean) ?? '';
  return nameOf(t, i).split(/[\s/]/).includes(peer) ? '' : peer;
}
