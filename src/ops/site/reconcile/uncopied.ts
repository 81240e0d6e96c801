/** Sorts the primaries of two paired sites by whether they have a copy at the other one. Pure. */
import type { UnreadyTenant } from '../../../api/status/readiness.ts';
import { knowsRole } from '../../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import type { RemoteTenant } from './reconcile-core.ts';

type Named = Pick<TenantInfo, 'name' | 'incarnation'>;
type Copy = Named & { readonly role: TenantInfo['role'] | null };

export interface Uncopied {
  /** The primaries of this site. */
  readonly own: readonly Named[];
  /** The primaries of the paired site. */
  readonly theirs: readonly Named[];
  /** The other primaries of the paired site. Their copies here may still be unable to take over. */
  readonly theirCopied: readonly Named[];
}

export interface Compared {
  readonly unready: readonly UnreadyTenant[];
  /** The archives to which this site's primaries cannot write. */
  readonly unwritable: ReadonlySet<string>;
  /** Undefined until the paired site has responded. */
  readonly uncopied: Uncopied | undefined;
}

/** A copy that is still being created does not count. */
export function uncopiedOf(local: readonly TenantInfo[], listed: readonly RemoteTenant[]): Uncopied {
  const here = local.map(info => ({
    name: info.name,
    incarnation: info.incarnation,
    role: info.status === 'NORMAL' && knowsRole(info) ? info.role : null,
  }));
  const [own, theirs] = [primariesAmong(here, listed), primariesAmong(listed, here)];
  return { own: own.uncopied ?? [], theirs: theirs.uncopied ?? [], theirCopied: theirs.copied ?? [] };
}

function primariesAmong(
  tenants: readonly Copy[],
  copies: readonly Copy[],
): Partial<Record<'copied' | 'uncopied', Named[]>> {
  const copied = new Set(copies.flatMap(({ role, incarnation }) => (role === null ? [] : incarnation)));
  return Object.groupBy(
    tenants.filter(({ role }) => role === 'PRIMARY'),
    ({ incarnation }) => (copied.has(incarnation) ? 'copied' : 'uncopied'),
  );
}
