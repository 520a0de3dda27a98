// The spans behind an edge, as TraceQL.
import type { GraphEdge, GraphNode } from '../../model/service-map';
import { inNode } from '../../model/services';
import { failedCondition, ofService, quote, spanset } from '../../model/traceql';
import { hadTrouble } from '../../model/trouble';

// The attributes that name a peer: see storage/rollups/peers.go.
const service = ['peer.service', 'service.peer.name'];
const address = ['server.address', 'net.peer.name', 'peer.hostname'];
const networkAddress = ['network.peer.address', 'net.sock.peer.addr', 'net.peer.ip', 'peer.ipv4'];
const port = ['server.port', 'net.peer.port', 'network.peer.port', 'net.sock.peer.port', 'peer.port'];
const url = ['url.full', 'http.url'];
const system = ['db.system.name', 'db.system', 'db.type'];
const database = ['db.namespace', 'db.name', 'db.instance'];
const destination = ['messaging.destination.template', 'messaging.destination.name', 'messaging.destination', 'message_bus.destination', 'messaging.source.name'];
const routingKey = ['messaging.rabbitmq.destination.routing_key', 'messaging.rabbitmq.routing_key'];
const temporary = ['messaging.destination.temporary', 'messaging.destination.anonymous', 'messaging.temp_destination'];
const generatedName = String.raw`(.*:)?(amq\.gen-|amq\.rabbitmq\.reply-to|_INBOX\.|temp-queue://|temp-topic://).*|\(temporary\)|\(anonymous\)`;

const literal = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
const joined = (terms: string[], operator: string): string => (terms.length > 1 ? `(${terms.join(` ${operator} `)})` : terms[0] ?? '');

/** Returns the condition for the spans that name a peer. ofParent lists the attributes that the parent span may have
 * instead. */
function peerCondition(peer: GraphNode, inUse?: ReadonlySet<string>, ofParent: string[] = []): string {
  const name = peer.peer ?? peer.name;
  const any = (keys: string[], comparison: string): string[] => keys.filter((key) => inUse?.has(key) ?? true)
    .flatMap((key) => (ofParent.includes(key) ? [`span.${key}`, `parent.span.${key}`] : [`span.${key}`])).map((field) => `${field} ${comparison}`);
  const is = (...keys: string[][]): string[] => any(keys.flat(), `= ${quote(name)}`);
  const all = (...parts: string[][]): string[] => (parts.some((p) => p.length === 0) ? [] : [joined(parts.map((p) => joined(p, '||')), '&&')]);
  const onPort = (n: string): string[] => [...any(port, `= ${n}`), ...any(address, `=~ ".*:${n}"`)];
  let terms: string[];
  if (peer.kind === 'queue') {
    const broker = /^(.*?) ?\(temporary\)$/.exec(name)?.[1];
    const generated = [...any(temporary, '= true'), ...any([...destination.slice(1), ...routingKey], `=~ ${quote(generatedName)}`)];
    terms = broker === undefined ? is(destination, routingKey, service, ['messaging.system'], address)
      : all(generated, ...(broker ? [any(['messaging.system'], `= ${quote(broker)}`)] : []));
  } else if (peer.kind === 'external') {
    const local = /^(?:localhost|127\.[\d.]+|0\.0\.0\.0|\[::1\]):(\d+)$/i.exec(name);
    const inURL = any(url, `=~ ${quote(`(?i)[^/]*://([^/]*@)?\\[?${literal(name)}\\]?([:/?#].*)?`)}`);
    const aws = !/[.:]/.test(name) ? [...is(['rpc.service', 'aws.service']), ...any(['rpc.method'], `=~ ${quote(`${literal(name)}/.*`)}`)] : [];
    terms = [...is(service, address, networkAddress), ...inURL, ...aws, ...(local ? onPort(local[1]) : [])];
  } else {
    // A database on the caller's machine is named "system:port/database", in which port and database are optional.
    const [, of, n, db] = /^([a-z][\w.]*)(?::(\d+))?(?:\/(.+))?$/.exec(name) ?? [];
    const local = n || db ? all(any(system, `=~ ${quote(`(?i)${literal(of)}`)}`), ...(n ? [onPort(n)] : []), ...(db ? [any(database, `= ${quote(db)}`)] : [])) : [];
    terms = [...is(service, address, peer.kind === 'database' ? database : [], system), ...local];
  }
  return terms.length === 0 && inUse ? peerCondition(peer, undefined, ofParent) : joined(terms, '||');
}

/** Some libraries give the span of a call another kind. */
const isServer = '(kind = server || span:class = "call")';

/** The node into which the rare peers of a service with very many are folded. */
export const otherPeers = '<other>';

/** Returns TraceQL for an edge's calls. inUse, if known, holds the attribute names that spans have. Other
 * attributes are omitted to keep the query short. */
export function callsQuery(from: GraphNode, to: GraphNode, inUse?: ReadonlySet<string>): string {
  const names = (peer: GraphNode, ofParent?: string[]): string => ((peer.peer ?? peer.name) === otherPeers ? '' : peerCondition(peer, inUse, ofParent));
  if (to.kind !== 'service') {
    // A sidecar's span below one of its application repeats that call.
    const application = ofService(from.peer ?? from.name);
    const once = from.sidecars ? `(${application} || !(parent.${application}))` : '';
    return spanset(inNode(from), once, from.exceptProbes ?? '', to.kind === 'queue' ? '(kind = producer || kind = client)' : from.clientCalls ?? 'kind = client', names(to));
  }
  const callee = [inNode(to), to.exceptProbes].filter(Boolean).join(' && ');
  const entry = `${isServer} && nestedSetParent < 0`;
  switch (from.kind) {
    case 'service': return spanset(callee, inNode(from, 'parent.'), from === to ? '(kind = server || kind = consumer)' : '');
    case 'queue': return spanset(callee, '(kind = consumer || (kind = client && span.messaging.operation.type = "receive"))', names(from, destination));
    case 'user': return spanset(callee, entry);
    default: return spanset(callee, entry, joined(service.map((key) => `span.${key} = ${quote(from.peer ?? from.name)}`), '||'));
  }
}

/** Returns TraceQL for an edge's failed or slow calls, as the selection in Explore. Returns '' if there are none.
 * failed is the graph's condition, if it has one. */
export function unhealthyCallsQuery(e: GraphEdge, to: GraphNode, failed?: string): string {
  if (hadTrouble(e, 'failing')) return spanset(failed ?? failedCondition(Boolean(to.now.httpErrors || e.now.refused || e.now.cancelled)));
  return hadTrouble(e, 'slower') && e.before ? `{ duration > ${Number((e.before.p95 * 1000).toPrecision(2))}ms }` : '';
}
