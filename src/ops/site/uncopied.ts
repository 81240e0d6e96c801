/** Finds the primaries of two paired sites that have no copy at the other one. Pure. */
import type { UnreadyTenant } from '../../api/status/readiness.ts';
import { knowsRole } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { RemoteTenant } from './reconcile-core.ts';

type Named = Pick<TenantInfo, 'name' | 'incarnation'>;
type Copy = Named & { readonly role: TenantInfo['role'] | null };

export interface Uncopied {
  /** The primaries of this site. */
  readonly own: readonly Named[];
  /** The primaries of the paired site. */
  readonly theirs: readonly Named[];
}

export interface Compared {
  readonly unready: readonly UnreadyTenant[];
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
  const lacking = (primaries: readonly Copy[], copies: readonly Copy[]): Named[] => {
    const copied = new Set(copies.flatMap(({ role, incarnation }) => (role === null ? [] : incarnation)));
    return primaries.filter(({ role, incarnation }) => role === 'PRIMARY' && !copied.has(incarnation));
  };
  return { own: lacking(here, listed), theirs: lacking(listed, here) };
}
