/**
 * Preloaded into a site's processes and threads. It applies the clock step and the lookup delays in the JSON file that
 * `HOST_FAULTS` names, and resolves every name below `localhost` to the address of this site's relays.
 */
const dns = require('node:dns');
const { readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const read = () => JSON.parse(readFileSync(process.env.HOST_FAULTS, 'utf8'));
let faults = read();
setInterval(() => {
  faults = read();
}, 200).unref();

const { now } = Date;
Date.now = () => now() + faults.clockStepMs;

async function resolve(name) {
  const startedAt = performance.now();
  while (performance.now() - startedAt < (faults.lookupMs[name] ?? 0)) await sleep(50);
  return faults.relayHost;
}

const { lookup } = dns;
const promised = dns.promises.lookup;
const isRelayed = name => name.endsWith('.localhost');
dns.lookup = (name, ...rest) =>
  isRelayed(name) ? void resolve(name).then(host => lookup(host, ...rest)) : lookup(name, ...rest);
dns.promises.lookup = async (name, ...rest) => promised(isRelayed(name) ? await resolve(name) : name, ...rest);
require('node:module').syncBuiltinESMExports();
