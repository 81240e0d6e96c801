/** The production layout of the manual, on six machines that run systemd and sshd. */
import assert from 'node:assert/strict';
import { Machine, ownAddress, startBucket, systemd } from './machine.ts';
import { blocksOf } from './manual.ts';
import { password, startWrites } from './writes.ts';

const [setUp, firstTenant, checklist, template, signUp] = blocksOf(
  'docs/operate/deployment.md',
  'The production layout',
);
assert(setUp.match(/\bobstandby /g).length <= 14);
// The clock and the disk belong to the host, so only these two checks may warn.
const doctor = `report=$(${checklist}) || [ $? = 4 ]; echo "$report"
  test -z "$(grep ^warning <<<"$report" | grep -vE '^warning +(clock|fsync) ')"`;

const rome = [1, 2, 3].map(n => new Machine(`rome${n}`, `10.0.1.${n}`, systemd));
const [first, second] = rome;
const oslo = new Machine('oslo1', '10.0.2.1', systemd);
const observer = new Machine('obs1', '10.0.3.1', systemd);
const app = new Machine('app1', ownAddress, systemd);
const bucket = startBucket(await new Machine('bucket', '10.0.4.1').boot());
const environment = Object.entries(bucket).map(entry => entry.join('='));
await Promise.all(
  [...rome, oslo, observer, app].map(async machine => {
    await machine.boot();
    Object.assign(machine.variables, bucket, { OBSTANDBY_PASSWORD: password });
    await machine.run(`printf '%s\\n' ${environment.join(' ')} >/etc/environment
      mkdir /srv/${machine.name}{,-work}
      echo 'package /usr/local overlay lowerdir=/opt/cache/package,upperdir=/srv/${machine.name},workdir=/srv/${machine.name}-work' >/etc/fstab
      systemctl daemon-reload; mount /usr/local`);
  }),
);

for (const line of [...setUp.split('\n'), firstTenant]) {
  await first.run(line);
  // A tenant from before the growth must pass the checklist too.
  if (line.includes(' init ')) await first.run('obstandby tenant create early');
}
for (const server of rome) await server.until(doctor);
await first.run(template);
await app.run(signUp);
const survives = await startWrites();
const isWhole = 'obstandby cluster status';

await survives('a killed server', async () => {
  await first.run('kill -KILL "$(systemctl show --value --property MainPID obstandby)"');
  await first.until(`systemctl is-active obstandby; ${isWhole}`);
});

await survives('a restart of the proxy without the server that invited it', async () => {
  await first.run('systemctl stop obstandby');
  await app.run('systemctl restart obstandby-proxy');
});

await survives('an empty disk at the first server', async () => {
  await first.run('rm -r /var/lib/obstandby/data; systemctl start obstandby');
  await second.until(isWhole);
});

await survives('an upgrade', async () => {
  const install = `sed -i 's/"version": ".*"/"version": "99.0.0"/' /usr/local/lib/node_modules/obstandby/package.json`;
  const check = 'obstandby server --check --config /var/lib/obstandby/obstandby.yaml';
  for (const server of [oslo, ...rome]) {
    if (server !== oslo) await server.run(`obstandby cluster stop-server ${server.address}:2885`);
    await server.run(`systemctl stop obstandby; ${install}; ${check}; systemctl start obstandby`);
    if (server !== oslo) await server.run(`obstandby cluster start-server ${server.address}:2885`);
    await server.until(isWhole);
  }
  await observer.run(`${install}; systemctl restart obstandby-observer`);
  await app.run(`${install}; systemctl restart obstandby-proxy`);
  await first.until(`${doctor}; [[ $report = *'3 servers of version 99.0.0'* ]]`);
});

await survives('an automatic failover', () => Promise.all(rome.map(server => server.powerOff())));
await app.until(signUp.replaceAll('acme', 'globex').replace(/^\(umask.*/, 'test -e globex.secret || $&'));
// The key that came with the invitation opens the archive, and nothing else does.
await oslo.until('obstandby backup orders');
const exported = 'obstandby tenant export orders --to /root/orders.db --from s3://backups/rome';
assert.match(await oslo.run(`! ${exported} 2>&1`), /no key_file/);
await oslo.run(`${exported}?key_file=/var/lib/obstandby/archive.key`);
process.exit(0);
