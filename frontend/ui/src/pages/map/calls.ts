// The spans behind an edge, as TraceQL.
import type { GraphEdge, GraphNode } from '../../api/graph';
import { ofService, quote, spanset } from '../../model/traceql';

// The attributes that name a peer: see PeerAttributes in storage/rollups.go.
const service = ['peer.service', 'service.peer.name'];
const address = ['server.address', 'net.peer.name', 'peer.hostname'];
const system = ['db.system.name', 'db.system', 'db.type'];
const destination = ['messaging.destination.name', 'messaging.destination', 'message_bus.destination'];
const naming = {
  database: [...service, ...address, 'db.namespace', 'db.name', 'db.instance', ...system],
  cache: [...service, ...address, ...system],
  queue: [...destination, ...service, 'messaging.system', ...address],
  external: [...service, ...address],
  user: [],
  service: [],
};

/** Returns TraceQL for an edge's calls. inUse, if known, holds the attribute names that spans have. Other
 * attributes are omitted to keep the query short. */
export function callsQuery(from: GraphNode, to: GraphNode, inUse?: ReadonlySet<string>): string {
  const names = (peer: GraphNode, all: string[], ofParent: string[] = []): string => {
    const used = all.filter((key) => inUse?.has(key));
    const terms = (used.length > 0 ? used : all).flatMap((key) => (ofParent.includes(key) ? [`span.${key}`, `parent.span.${key}`] : [`span.${key}`]))
      .map((field) => `${field} = ${quote(peer.peer ?? peer.name)}`);
    return terms.length > 1 ? `(${terms.join(' || ')})` : terms[0] ?? '';
  };
  if (to.kind !== 'service') {
    return spanset(ofService(from.name), to.kind === 'queue' ? '(kind = producer || kind = client)' : 'kind = client', names(to, naming[to.kind]));
  }
  switch (from.kind) {
    case 'service': return spanset(ofService(to.name), `parent.${ofService(from.name)}`, from === to ? '(kind = server || kind = consumer)' : '');
    case 'queue': return spanset(ofService(to.name), 'kind = consumer', names(from, naming.queue, destination));
    default: return spanset(ofService(to.name), 'kind = server', 'nestedSetParent < 0', from.kind === 'user' ? '' : names(from, service));
  }
}

/** Returns TraceQL for an edge's failed or slow calls, as the selection in Explore. Returns '' if there are none. */
export function unhealthyCallsQuery(e: GraphEdge): string {
  if (e.trouble?.includes('failing')) return '{ status = error }';
  return e.trouble?.includes('slower') && e.before ? `{ duration > ${Number((e.before.p95 * 1000).toPrecision(2))}ms }` : '';
}
