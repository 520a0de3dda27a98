// The JavaScript half of the recording; see ../record.sh. Libraries make all of its spans.
const { OTLPTraceExporter } = require('@opentelemetry/exporter-trace-otlp-http');
const { registerInstrumentations } = require('@opentelemetry/instrumentation');
const { AmqplibInstrumentation } = require('@opentelemetry/instrumentation-amqplib');
const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http');
const { IORedisInstrumentation } = require('@opentelemetry/instrumentation-ioredis');
const { PgInstrumentation } = require('@opentelemetry/instrumentation-pg');
const { UndiciInstrumentation } = require('@opentelemetry/instrumentation-undici');
const { resourceFromAttributes } = require('@opentelemetry/resources');
const { BatchSpanProcessor, NodeTracerProvider } = require('@opentelemetry/sdk-trace-node');

const env = process.env;
const exporter = new OTLPTraceExporter({ url: `http://127.0.0.1:${env.DRIVER_PORT}/v1/traces` });
const provider = new NodeTracerProvider({
  resource: resourceFromAttributes({ 'service.name': 'shop' }),
  spanProcessors: [new BatchSpanProcessor(exporter, { scheduledDelayMillis: 3600e3 })],
});
provider.register();
registerInstrumentations({
  instrumentations: [new HttpInstrumentation(), new UndiciInstrumentation(), new PgInstrumentation(), new IORedisInstrumentation(), new AmqplibInstrumentation()],
});

// The libraries must be loaded after their instrumentations.
const http = require('http');
const amqp = require('amqplib');
const Redis = require('ioredis');
const { Pool } = require('pg');

async function main() {
  const db = new Pool({ host: 'localhost', port: Number(env.POSTGRES_PORT), user: 'app', database: 'orders' });
  const cache = new Redis({ host: 'localhost', port: Number(env.REDIS_PORT) });
  const channel = await (await amqp.connect(`amqp://127.0.0.1:${env.RABBITMQ_PORT}`)).createConfirmChannel();
  await channel.assertExchange('orders', 'topic');
  await channel.assertQueue('fulfil');
  await channel.bindQueue('fulfil', 'orders', 'placed');
  await channel.assertQueue('shipments');

  // take returns once it has consumed n messages of a queue.
  const take = (queue, n) => new Promise((resolve) => channel.consume(queue, (message) => {
    channel.ack(message);
    if (--n === 0) resolve();
  }));
  let orders = 0;
  const routes = {
    '/price': async () => {},
    '/checkout': async () => {
      await db.query('SELECT $1::int', [++orders]);
      await cache.set('order', orders);
      await (await fetch(`http://127.0.0.1:${env.STOCK_PORT}/reserve`, { method: 'POST' })).text();
      await (await fetch(`http://localhost:${env.DRIVER_PORT}/pay`)).text();
      channel.publish('orders', 'placed', Buffer.from('order'));
      const { queue } = await channel.assertQueue('', { exclusive: true }); // the broker names it
      channel.sendToQueue(queue, Buffer.from('receipt'));
      await Promise.all([take(queue, 1), channel.waitForConfirms()]);
    },
    '/shipments': () => take('shipments', orders),
  };
  http.createServer((request, response) => routes[request.url]().then(() => response.end())).listen(Number(env.SHOP_PORT), '127.0.0.1');
  process.on('SIGTERM', () => provider.shutdown().then(() => process.exit(0)));
}

main();
