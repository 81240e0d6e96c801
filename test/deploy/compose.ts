/** The manual's Compose example on a real Docker engine. */
import manifest from '../../package.json' with { type: 'json' };
import { buildNextRelease, startDocker } from './docker.ts';
import { Machine } from './machine.ts';
import { blocksOf } from './manual.ts';
import { password, startWrites } from './writes.ts';

const [, example] = blocksOf('docs/operate/deployment.md', 'Containers');
// The ledger takes the place of the mysql client.
const [variables, up, create, , switchover, dashboard] = example.replaceAll('…', password).split('\n');
const machine = await new Machine('docker').boot();
await startDocker(machine);
const inCheckout = (script: string): string => `cd /opt/checkout; ${variables}; ${script}`;
const run = (script: string) => machine.run(inCheckout(script));
const until = (script: string) => machine.until(inCheckout(script));
const siteA = 'docker compose exec site-a obstandby';

for (const line of [up, create, dashboard]) await run(line);
await until('docker compose logs proxy | grep ready:');
// By default, a failover may lose the last commits.
await until(`${siteA} protection orders maximum-protection`);
const survives = await startWrites();

await survives('a switchover', () => run(switchover));
await survives('a killed server', () =>
  run('kill -KILL "$(docker inspect --format {{.State.Pid}} obstandby-site-b-1)"'),
);
await survives('an upgrade', async () => {
  await run(buildNextRelease(`obstandby:${manifest.version}`, `obstandby:${manifest.version}`));
  for (const service of ['site-a', 'site-b', 'proxy']) {
    await run(`docker compose up --no-deps --wait ${service}`);
    await run(`docker compose exec ${service} obstandby --version | grep 99.0.0`);
  }
});
await survives('a failover', () => run(`docker compose kill site-b; ${siteA} failover --all --primary-down`));
await run('docker compose down --volumes');
process.exit(0);
