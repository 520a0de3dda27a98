// Usage: node driver.js DIRECTORY STOCK_PROGRAM SHOP_SCRIPT
//
// Starts the two programs, sends them requests, and writes what they export into DIRECTORY. It also plays
// a payment service without instrumentation.
const { spawn } = require('child_process');
const { once } = require('events');
const fs = require('fs');
const http = require('http');
const net = require('net');
const { buffer } = require('stream/consumers');
const { setTimeout } = require('timers/promises');

const [directory, stock, shop] = process.argv.slice(2);
const env = process.env;

async function listening(port) {
  for (let tries = 0; tries < 600; tries++) {
    const socket = net.connect(Number(port), '127.0.0.1');
    if (await once(socket, 'connect').catch(() => false)) return socket.destroy();
    await setTimeout(500);
  }
  throw new Error(`nothing listens on port ${port}`);
}

async function post(port, path) {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST' });
  if (!response.ok) throw new Error(`${path}: status ${response.status}`);
  await response.text();
}

async function main() {
  http.createServer(async (request, response) => {
    const body = await buffer(request);
    if (request.url === '/v1/traces') { // each program exports once, when it stops
      fs.writeFileSync(`${directory}/${request.headers['content-type'].includes('json') ? 'shop.json' : 'stock.pb'}`, body);
    }
    response.end();
  }).listen(Number(env.DRIVER_PORT), '127.0.0.1');

  for (const port of [env.POSTGRES_PORT, env.REDIS_PORT, env.RABBITMQ_PORT]) await listening(port);
  const programs = [spawn(stock, { stdio: 'inherit' }), spawn(process.execPath, [shop], { stdio: 'inherit' })];
  const exits = programs.map((p) => once(p, 'exit'));
  try {
    for (const port of [env.STOCK_PORT, env.SHOP_PORT]) await listening(port);
    for (let i = 0; i < 3; i++) await post(env.SHOP_PORT, '/checkout');
    await post(env.STOCK_PORT, '/ship');
    await post(env.SHOP_PORT, '/shipments');
  } finally {
    programs.forEach((p) => p.kill());
  }
  process.exit((await Promise.all(exits)).some(([code]) => code !== 0) ? 1 : 0);
}

main();
