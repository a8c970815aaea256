// node npm-lock.cjs PORT[,PORT]... NAME COMMAND [ARG]...
// Runs COMMAND under a lock from the npm package redlock, used as documented. Exits 75 if the lock is
// not acquired. RETRIES=N in the environment retries N times, 200 ms apart; UNTIL=FILE repeats the
// run at short intervals until FILE exists.
'use strict';

const { spawn } = require('node:child_process');
const { existsSync } = require('node:fs');
const { createRequire } = require('node:module');
const { setTimeout: sleep } = require('node:timers/promises');

// Installed by scripts/deps/clients.
const load = createRequire(`${__dirname}/../../../build/deps/clients/`);
const Redis = load('ioredis');
const Redlock = load('redlock');

const [ports, name, command, ...args] = process.argv.slice(2);
const { RETRIES = 0, UNTIL } = process.env;

function run() {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { stdio: 'inherit' });
    child.on('error', reject);
    child.on('close', (code) => resolve(code ?? 1));
  });
}

async function runLocked(redlock) {
  let lock;
  try {
    lock = await redlock.lock(name, 30000);
  } catch (error) {
    if (error instanceof Redlock.LockError) return 75;
    throw error;
  }
  const status = await run();
  await lock.unlock(); // throws unless a majority of the servers still has this token
  return status;
}

async function main() {
  const clients = ports.split(',').map((port) => new Redis({ host: '127.0.0.1', port: Number(port) }));
  const redlock = new Redlock(clients, { retryCount: Number(RETRIES) });
  try {
    do {
      process.exitCode = await runLocked(redlock);
      if (UNTIL) await sleep(Math.random() * 10);
    } while (UNTIL && !existsSync(UNTIL));
  } finally {
    for (const client of clients) client.disconnect();
  }
}

main().catch((error) => {
  console.error(`npm-lock: ${error.message}`);
  process.exitCode = 70;
});
