// Waiting for a state of Clew that no page shows.
import { setTimeout as sleep } from 'node:timers/promises';

/** How long anything may take, in milliseconds: it only ends what hangs. */
export const patience = 120_000;

/** Calls check until it returns a truthy value, and returns that. The error names what did not happen. */
export async function until(what, check) {
  const deadline = performance.now() + patience;
  while (performance.now() < deadline) {
    const value = await check();
    if (value) return value;
    await sleep(200);
  }
  throw new Error(`waited ${patience / 1000} s until ${what}`);
}
