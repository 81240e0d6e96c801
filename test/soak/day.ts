/**
 * `npm run soak:day -- [--minutes 120] [--tenants 60] [--every 10]`: the layout of `bench day`, for hours.
 * Each tenant commits about every 10 s, on a connection that is replaced every minute. Ten more tenants are
 * visited so rarely that they cool in between. The sites switch over every `--every` minutes, under that load.
 *
 * No request may fail, and no commit may be lost. For each server and the proxy, the peak of each figure in
 * the run's last third must be within 5 % of that in its second third. Peaks are compared because a server
 * needs more as a primary, so each third should have at least two switchovers.
 *
 * Child processes are counted apart, and for all servers together, because they move with the work.
 * It prints one line of JSON a minute. The last line is the verdict.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { DayLoad } from '../../src/lab/bench/day-load.ts';
import { DaySites } from '../../src/lab/bench/day-sites.ts';
import { residentMiB, sumOverTree } from '../../src/lab/bench/machine.ts';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '120' },
    tenants: { type: 'string', default: '60' },
    every: { type: 'string', default: '10' },
  },
});
const named = (prefix: string, length: number) => Array.from({ length }, (_, index) => prefix + index);
const [regulars, visitors] = [named('regular', Number(values.tenants)), named('visitor', 10)];

const noise = 0.05;

function usageOf({ processes }: DaySites): Record<string, number> {
  const usage: Record<string, number> = { 'child processes': 0, 'child processes MiB': 0 };
  for (const { name, pid } of processes) {
    usage[`${name} MiB`] = Math.round(residentMiB({ pid }));
    usage[`${name} heap MiB`] = Number(readFileSync(join(directory, `heap-${pid}`), 'utf8'));
    usage[`${name} descriptors`] = readdirSync(`/proc/${pid}/fd`).length;
    usage['child processes'] += sumOverTree(pid, () => 1) - 1;
    usage['child processes MiB'] += sumOverTree(pid, each =>
      each === pid ? 0 : Math.round(residentMiB({ pid: each }) || 0),
    );
  }
  return usage;
}

/** Logs in with its first commit, so that logins are spread out and their failures are counted. */
function customerOf(sites: DaySites, name: string) {
  let connected;
  return {
    commit: async () => (connected ??= await sites.connect(name)).commit(),
    // A broken connection has been counted at its commit.
    close: async () => connected?.close().catch(() => {}),
  };
}

async function soak() {
  await using sites = await DaySites.make(directory, { coolAfterMs: 60_000 });
  await sites.start();
  await sites.signUp([...regulars, ...visitors]);
  const load = new DayLoad(sites);
  const samples: Record<string, number>[] = [];
  const failedSwitchovers: string[] = [];
  let [commits, switchovers, switching] = [0, 0, Promise.resolve()];
  for (let minute = 1; minute <= Number(values.minutes); minute += 1) {
    if (minute % Number(values.every) === 0)
      switching = switching
        .then(() => sites.switchOver())
        .then(
          () => void (switchovers += 1),
          error => void failedSwitchovers.push(String(error)),
        );
    const customers = regulars.map(name => customerOf(sites, name));
    const visit = load.visit(visitors[minute % visitors.length]);
    commits += (await load.trickle(customers, 10_000, 60_000)).length;
    samples.push(usageOf(sites));
    await Promise.all([visit, ...customers.map(customer => customer.close())]);
    const errors = Object.fromEntries(load.errors);
    console.log(
      JSON.stringify({ minute, commits, switchovers, failedSwitchovers, errors, ...samples.at(-1) }),
    );
  }
  await switching;
  const third = Math.floor(samples.length / 3);
  const levels = Object.keys(samples[0]).map(name => ({
    name,
    second: Math.max(...samples.slice(-2 * third, -third).map(sample => sample[name])),
    last: Math.max(...samples.slice(-third).map(sample => sample[name])),
  }));
  const [errors, lostCommits] = [load.errorCount, await sites.lostCommits()];
  const isLevel = levels.every(({ second, last }) => last <= (1 + noise) * second);
  const ok = isLevel && errors + lostCommits + failedSwitchovers.length === 0;
  return { ok, commits, switchovers, failedSwitchovers, errors, lostCommits, levels };
}

const directory = mkdtempSync(join(tmpdir(), 'obstandby-soak-day-'));
console.error(`The logs are in ${directory}, which stays if the run fails.`);
const reporter = new URL(`live-heap.ts?directory=${encodeURIComponent(directory)}`, import.meta.url);
process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --import ${reporter.href}`;
const verdict = await soak();
console.log(JSON.stringify(verdict));
if (verdict.ok) rmSync(directory, { recursive: true });
else process.exitCode = 1;
