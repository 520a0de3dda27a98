// No request is made for a file, so its spans go by their codes and their status, as in docs/requests.md. Only the server
// knows libraries and the tenant's rules. Where those say otherwise, a download notes the outcome.
import { ending, spansOf, type OTLPSpan, type OTLPTraces } from '../otlp';
import { httpStatus } from '../trace';
import { textOf } from '../values';

export interface NotedOutcome {
  traceId: string;
  spanId: string;
  outcome: string;
}

/** The member of a downloaded document that has the notes. */
export interface Noted {
  clewOutcomes?: NotedOutcome[];
}

const grpcFaults = [2, 4, 12, 13, 14, 15];

function plainOutcome(s: OTLPSpan): string {
  const grpc = Number(textOf(s.attributes?.find((a) => a.key === 'rpc.grpc.status_code')?.value));
  const http = Number(httpStatus(s));
  if (grpc === 1 || http === 499) return 'cancelled';
  if (grpc > 0) return grpcFaults.includes(grpc) ? 'failed' : 'refused';
  if (http >= 400 && http < 600) return http >= 500 ? 'failed' : 'refused';
  return s.status?.code === 2 ? 'failed' : 'ok';
}

/** Returns what a download must note, so that it has the same outcomes when it is uploaded. Most traces need nothing. */
export function noteOutcomes(traces: OTLPTraces): Noted {
  const clewOutcomes = spansOf(traces).flatMap((s) => {
    const outcome = s[ending]?.outcome.replace('unknown', 'ok');
    return outcome && outcome !== plainOutcome(s) ? [{ traceId: s.traceId, spanId: s.spanId, outcome }] : [];
  });
  return clewOutcomes.length > 0 ? { clewOutcomes } : {};
}

/** Gives the spans of a trace from files their outcomes, and returns it. */
export function withOutcomes(traces: OTLPTraces & Noted): OTLPTraces {
  const noted = new Map(traces.clewOutcomes?.map((n) => [n.spanId, n.outcome]));
  for (const s of spansOf(traces)) s[ending] = { outcome: noted.get(s.spanId) ?? plainOutcome(s) };
  return traces;
}
