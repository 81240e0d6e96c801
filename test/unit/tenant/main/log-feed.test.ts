import fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { decodeCheckpointFile, encodeCheckpointFile } from '../../../../src/codec/checkpoint-record.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { checksumsPath } from '../../../../src/tenant/database-path.ts';
import { runOnce, TenantSite } from '../../../support/tenant-site.ts';

test.each([
  ['a database that has lost them', false, 1],
  ['a newly installed copy', true, 0],
])('missing page checksums of %s', async (_, isInstalled, warnings) => {
  const warn = vi.fn();
  const site = await TenantSite.open({ engine: { logger: { ...silentLogger, warn } } });
  onTestFinished(() => site.close());
  for (const table of ['a', 'b']) {
    await runOnce(site, `CREATE TABLE ${table}(n)`);
    await site.engine.checkpoint();
  }
  await site.engine.close();
  fs.rmSync(checksumsPath(site.directory));
  const path = join(site.directory, 'db', 'checkpoint');
  const stored = decodeCheckpointFile(fs.readFileSync(path));
  if (isInstalled && stored.kind === 'checkpoint')
    fs.writeFileSync(path, encodeCheckpointFile(stored.record));
  await site.openEngine();
  expect(warn).toHaveBeenCalledTimes(warnings);
});
