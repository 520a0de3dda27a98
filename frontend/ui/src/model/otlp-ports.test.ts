import assert from 'node:assert/strict';
import { test } from 'node:test';
import { otlpAdvice } from './otlp-ports';

test('unknown ports are the usual ones', () => {
  assert.equal(otlpAdvice(undefined, 'h')?.ways, 'gRPC on port 4317, or HTTP on port 4318');
  assert.deepEqual(otlpAdvice('0,5318', 'h'), {
    ways: 'gRPC on port 4317, or HTTP on port 5318',
    settings: ['export OTEL_EXPORTER_OTLP_ENDPOINT=http://h:5318', 'export OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf'],
  });
});

test('a closed port is not offered', () => {
  assert.equal(otlpAdvice('-1,5318', 'h')?.ways, 'HTTP on port 5318');
  assert.deepEqual(otlpAdvice('5317,-1', 'h'), {
    ways: 'gRPC on port 5317',
    settings: ['export OTEL_EXPORTER_OTLP_ENDPOINT=http://h:5317', 'export OTEL_EXPORTER_OTLP_PROTOCOL=grpc'],
  });
  assert.equal(otlpAdvice('-1,-1', 'h'), undefined);
});
