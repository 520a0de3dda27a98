/** Says how a process receives OTLP, or returns undefined if it does not. A port that is 0 is unknown, and a negative one is closed. */
export function otlpAdvice(ports: string | undefined, host: string): { ways: string; settings: string[] } | undefined {
  const [grpc, http] = ports?.split(',').map(Number) ?? [];
  const open = [
    { name: 'gRPC', protocol: 'grpc', port: grpc || 4317 },
    { name: 'HTTP', protocol: 'http/protobuf', port: http || 4318 },
  ].filter((way) => way.port > 0);
  const preferred = open.at(-1);
  return preferred && {
    ways: open.map((way) => `${way.name} on port ${way.port}`).join(', or '),
    settings: [`export OTEL_EXPORTER_OTLP_ENDPOINT=http://${host}:${preferred.port}`, `export OTEL_EXPORTER_OTLP_PROTOCOL=${preferred.protocol}`],
  };
}
