import { getServices } from '../api/catalog';
import { getNewest } from '../api/environments';
import type { Answer } from '../api/http';
import { account, chosenTenant, metaContent } from '../state/login';
import { apiURL } from '../state/router';
import { present } from '../model/clock';
import { onlyClew } from '../model/own-service';
import { CopyButton } from './copy-button';
import { Message } from './message';

/** Says whose spans are stored. The list of services alone cannot tell, because it covers only recent days. */
export async function getSenders(signal: AbortSignal): Promise<Answer<'nobody' | 'clew' | 'others'>> {
  const services = await getServices(signal);
  if (!onlyClew(services.value)) return { ...services, value: 'others' };
  const older = await getNewest({ from: present() - 60e3, to: present() }, '', signal);
  return { incomplete: services.incomplete ?? older.incomplete, value: older.value.newest ? 'others' : services.value.length > 0 ? 'clew' : 'nobody' };
}

/** Says how to send spans. */
export function NoSpansYet({ again }: { again: () => void }) {
  const look = <div class="actions"><button type="button" class="button" onClick={again}>Check again</button></div>;
  if (account) {
    // The gateway accepts spans at the same URL as the web app, from users with write access.
    return (
      <Message title={`No spans in ${account.tenant} yet`}>
        To send spans from an application with an OpenTelemetry SDK, set
        <Lines what="the settings" text={[
          'OTEL_SERVICE_NAME=my-service',
          `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=${apiURL('v1/traces').href}`,
          'OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=http/protobuf',
          'OTEL_EXPORTER_OTLP_TRACES_HEADERS=Authorization=Bearer%20TOKEN',
        ]} />
        Replace TOKEN with a token that has write access. Ask your Clew administrator for one.
        {look}
      </Message>
    );
  }
  const host = window.location.hostname;
  const ports = metaContent('otlp-ports')?.split(',').map(Number) ?? [];
  const grpc = ports[0] || 4317;
  const http = ports[1] || 4318;
  const header = /^[\w.-]+$/.test(chosenTenant) ? [`export OTEL_EXPORTER_OTLP_HEADERS=X-Scope-OrgID=${chosenTenant}`] : []; // it comes from a link, and goes to a shell
  return (
    <Message title="No spans yet">
      Send spans to this host over OTLP: gRPC on port {grpc}, or HTTP on port {http}. For an application with an OpenTelemetry SDK, set
      <Lines what="the settings" text={[
        'export OTEL_SERVICE_NAME=my-service',
        `export OTEL_EXPORTER_OTLP_ENDPOINT=http://${host}:${http}`,
        'export OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf',
        ...header,
      ]} />
      To look around first, start a second Clew with a simulated shop, and open the address that it prints:
      <Lines what="the command" text={['clew demo']} />
      {look}
    </Message>
  );
}

function Lines({ what, text }: { what: string; text: string[] }) {
  return (
    <div class="lines-to-copy">
      <pre>{text.join('\n')}</pre>
      <CopyButton text={text.join('\n')} what={what} />
    </div>
  );
}
