/**
 * Decides, once for each site, whether it keeps all backups while its configuration sets no window. The
 * default window must not make an upgrade start deleting them. The decision rests on the window that the
 * site's catalogue record shows in effect, because the configuration may have been edited for the upgrade.
 */
import type { SecretBox } from '../../rpc/secret-box.ts';
import type { SysSession } from '../../sys/sys-session.ts';
import { storedSite } from './catalogue-store.ts';
import { configuredKeep } from './window-core.ts';

/** Call in each term before tenants can be created, and before the catalogue records the site. */
export async function keepsAllByDefault(
  session: SysSession,
  box: SecretBox,
  siteId: string,
): Promise<boolean> {
  const [decided] = await session.query('SELECT keeps_all FROM __obs_default_window');
  if (decided !== undefined) return Boolean(decided['keeps_all']);
  const keep = configuredKeep(await storedSite(session, box, siteId));
  // A site that has tenants but has recorded no window is from a time when the default was to keep all.
  const keepsAll =
    keep === 'unknown'
      ? (await session.query("SELECT 1 FROM __obs_tenant WHERE name <> 'sys' LIMIT 1")).length > 0
      : keep === 'for-ever';
  await session.run('INSERT OR IGNORE INTO __obs_default_window VALUES (1, ?)', Number(keepsAll));
  return keepsAll;
}
