/**
 * Turns a template into an upload for an adoption. The copy gets its root and its token before it becomes a
 * tenant, so a repeated sign-up has nothing to add, and cannot bring back a token that was revoked.
 *
 * Must never leave a credential of the template in the copy, or anything that was deleted from it.
 */
import { once } from 'node:events';
import type { SignUpCalls } from '../../api/sign-up.ts';
import { startThread } from '../../platform/thread.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { copyApplied } from '../../replica/transfer/database-copy.ts';
import type { Staging } from '../../replica/transfer/staging.ts';
import { tokenUser } from '../../sql/libsql/tokens.ts';
import { credentialsOf, rootWith, rowOfUser } from '../../sql/users.ts';
import { templateInlineBytesMax } from '../server-limits.ts';
import { finishTemplateCopy, type TemplateFile } from './sqlite-files.ts';

export function templateStager(
  { random }: TenantHost,
  registry: TenantRegistry,
  staging: Staging,
): SignUpCalls['stageTemplate'] {
  return async (template, { rootPassword, tokenName, tokenSecret }) => {
    const users = [
      rootWith(await credentialsOf(rootPassword, random)),
      await tokenUser({ name: tokenName, readOnly: false }, tokenSecret, random),
    ];
    const tenant = registry.get(template);
    // Only a leader with a lease is sure to show the latest migration.
    await tenant.replica.admit();
    const { databasePages, pageBytes } = tenant.engine.state();
    const bytes = databasePages * pageBytes;
    return staging.stage(bytes, async path => {
      await copyApplied(tenant, { path });
      await finishCopy({ path, users: users.map(rowOfUser) }, bytes);
    });
  };
}

/** Runs `finishTemplateCopy`, in a thread unless the file is small. */
export async function finishCopy(workerData: TemplateFile, bytes: number): Promise<void> {
  if (bytes <= templateInlineBytesMax) return finishTemplateCopy(workerData);
  const thread = startThread('./template-thread', import.meta.url, { workerData });
  try {
    const [failure] = (await once(thread, 'message')) as [string | null];
    if (failure !== null) throw new Error(failure);
  } finally {
    await thread.terminate();
  }
}
