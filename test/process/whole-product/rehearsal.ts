/**
 * Rehearses the loss of both sites while they run. Their histories then show whether it has disturbed them.
 */
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import type { TenantOutcome } from '../../../src/api/tenant-batch.ts';
import { LocalSite } from '../../../src/lab/local-site.ts';
import { obstandby } from '../../support/command.ts';
import type { Scene } from './events.ts';

export async function rehearse({ deployment, random }: Scene): Promise<void> {
  const site = new LocalSite('rehearsal', mkdtempSync(join(deployment.directory, 'rehearsal-')));
  const command = random.pick([
    ['restore'],
    ['archive', 'verify'],
    ['tenant', 'export', '--to', site.directory],
  ]);
  try {
    if (command[0] === 'restore') await site.start();
    const { exitCode, body } = await obstandby(
      site,
      ...command,
      '--all',
      '--from',
      join(deployment.directory, 'archive'),
    );
    deployment.note(`  rehearsal$ ${command.join(' ')}: exit ${exitCode}`);
    // A fault may have kept a tenant out of the archive, but must not have damaged it.
    const outcomes = (body['tenants'] ?? [body]) as TenantOutcome[];
    assert.deepEqual(
      outcomes.filter(({ error }) => /BUG|USAGE|CORRUPT|UNSOUND/.test(error?.code ?? '')),
      [],
    );
  } finally {
    await site.kill();
  }
}
