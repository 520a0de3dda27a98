import { account } from '../app/login';
import { apiURL } from '../app/router';
import { CopyButton } from './copy-button';
import { Message } from './message';

/** Whether nothing reports but Clew, which traces itself. */
export const onlyClew = (services: readonly string[]): boolean => services.every((s) => s === 'clew');

/** Says how to send spans. */
export function NoSpansYet({ again }: { again: () => void }) {
  const look = <div class="actions"><button type="button" class="button" onClick={again}>Look again</button></div>;
  if (account) {
    // The gateway takes spans where it shows the web app, from those who may write.
    return (
      <Message title={`No spans in ${account.tenant} yet`}>
        An application with an OpenTelemetry SDK sends them with
        <Lines what="the settings" text={[
          `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=${apiURL('v1/traces').href}`,
          'OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=http/protobuf',
          'OTEL_EXPORTER_OTLP_TRACES_HEADERS=Authorization=Bearer%20TOKEN',
        ]} />
        and a TOKEN that may write here. Whoever runs Clew has one.
        {look}
      </Message>
    );
  }
  const host = window.location.hostname;
  return (
    <Message title="No spans yet">
      Send some over OTLP to this host: port 4317 takes gRPC, port 4318 HTTP. An application with an OpenTelemetry SDK needs only
      <Lines what="the settings" text={[`export OTEL_EXPORTER_OTLP_ENDPOINT=http://${host}:4318`, 'export OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf']} />
      Or send the last hour of a shop, with a fault to find:
      <Lines what="the command" text={[`clew load --endpoint ${host}:4317 --replay --spans 400000 --window 1h \\`, "  --fault 'slow service=checkout version=5.2.0 factor=4 from=-10m'"]} />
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
