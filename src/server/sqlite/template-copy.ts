/**
 * Turns a template into an upload for an adoption. The copy gets its root and its token before it becomes a
 * tenant, so a repeated sign-up has nothing to add, and cannot bring back a token that was revoked.
 *
 * Must never leave a credential of the template in the copy, or anything that was deleted from it.
 */
import { statSync } from 'node:fs';
import type { TemplateCopy, TemplateStager } from '../../api/sign-up.ts';
import { virtualTableOf } from '../../base/virtual-table.ts';
import { type Clock, nodeClock } from '../../platform/clock.ts';
import { runSingleJob, startProcess } from '../../platform/process.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { copyApplied } from '../../replica/transfer/database-copy.ts';
import { copyPast } from '../../replica/transfer/export.ts';
import type { Staging } from '../../replica/transfer/staging.ts';
import type { UserTenant } from '../../replica/user-tenant.ts';
import { tokenUser } from '../../sql/libsql/tokens.ts';
import { credentialsOf, rootWith, rowOfUser } from '../../sql/users.ts';
import { templateInlineBytesMax, templateRewriteMsMax } from '../server-limits.ts';
import { schemaOf, withDatabase } from './closed-database.ts';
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

const hasVirtualTable = (path: string): boolean =>
  withDatabase(path, database => schemaOf(database).some(({ sql }) => virtualTableOf(sql) !== null));

/**
 * Runs `finishTemplateCopy`, in a process unless the file is small and has no virtual table. Rebuilding a
 * full-text index reads its content, which may be a tenant's view that crashes SQLite or never ends.
 */
export async function finishCopy(file: TemplateFile, bytes: number, clock: Clock = nodeClock): Promise<void> {
  if (bytes <= templateInlineBytesMax && !hasVirtualTable(file.path)) return finishTemplateCopy(file);
  const msMax = templateRewriteMsMax(bytes);
  const child = startProcess('./template-process', import.meta.url);
  const end = await runSingleJob<{ readonly failure: string | null }>(child, file, clock, msMax);
  if (end.kind === 'late') throw new Error(`the copy was not rewritten after ${msMax} ms`);
  if (end.kind === 'exit') throw new Error(`the copy could not be rewritten: ${end.why}`);
  if (end.reply.failure !== null) throw new Error(end.reply.failure);
}
