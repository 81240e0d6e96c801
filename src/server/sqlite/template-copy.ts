/**
 * Turns a template into an upload for an adoption. The copy gets its root and its token before it becomes a
 * tenant, so a repeated sign-up has nothing to add, and cannot bring back a token that was revoked.
 *
 * Must never leave a credential of the template in the copy, or anything that was deleted from it.
 */
import { once } from 'node:events';
import { statSync } from 'node:fs';
import type { TemplateCopy, TemplateStager } from '../../api/sign-up.ts';
import { startThread } from '../../platform/thread.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { copyApplied } from '../../replica/transfer/database-copy.ts';
import { copyPast } from '../../replica/transfer/export.ts';
import type { Staging } from '../../replica/transfer/staging.ts';
import type { UserTenant } from '../../replica/user-tenant.ts';
import { tokenUser } from '../../sql/libsql/tokens.ts';
import { credentialsOf, rootWith, rowOfUser } from '../../sql/users.ts';
import { templateInlineBytesMax } from '../server-limits.ts';
import { finishTemplateCopy, type TemplateFile } from './sqlite-files.ts';

export function templateStager(host: TenantHost, registry: TenantRegistry, staging: Staging): TemplateStager {
  const stage = async (
    template: string,
    { rootPassword, tokenName, tokenSecret }: TemplateCopy['credentials'],
    copy: (tenant: UserTenant, path: string) => Promise<void>,
  ): ReturnType<Staging['stage']> => {
    const users = [
      rootWith(await credentialsOf(rootPassword, host.random)),
      await tokenUser({ name: tokenName, readOnly: false }, tokenSecret, host.random),
    ];
    const tenant = registry.get(template);
    // Only a leader with a lease is sure to show the latest migration.
    await tenant.replica.admit();
    const { databasePages, pageBytes } = tenant.engine.state();
    return staging.stage(databasePages * pageBytes, async path => {
      await copy(tenant, path);
      await finishCopy({ path, users: users.map(rowOfUser) }, statSync(path).size);
    });
  };
  return {
    stageTemplate: (template, credentials) =>
      stage(template, credentials, (tenant, path) => copyApplied(tenant, { path })),
    stageBranch: (template, credentials, untilScn, progress) =>
      stage(template, credentials, async (tenant, path) => {
        const detail = await copyPast(host, tenant, untilScn, path);
        if (detail !== null) progress?.({ step: 'warning', site: '', state: 'done', detail, ms: 0 });
      }),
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
