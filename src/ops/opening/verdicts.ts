/** What a site's decision to open means for each tenant, judged by its status. Pure. */
import { attention } from '../../api/status/tenant-attention.ts';
import type { ActionResult } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';

/** A dormant tenant has not run its restart check yet, and a settling one has not finished it. */
export const mayNeedDecision = ({ role, awaited, objection, settling }: TenantInfo): boolean =>
  objection === undefined && (awaited !== undefined || (role === 'PRIMARY' && settling));

/** The tenant may open within seconds. */
export const isOpening = (info: TenantInfo): boolean => info.dormant === undefined && mayNeedDecision(info);

/** `wasClosed`: the tenant may have needed the decision when the command began. */
export function verdictOn(info: TenantInfo, wasClosed: boolean): ActionResult {
  const { role, fenced, objection, awaited, writesRefused, nextStep, failure, dormant } = info;
  if (dormant !== undefined && role === 'PRIMARY')
    return { state: wasClosed ? 'done' : 'skipped', detail: 'dormant; it opens at its first request' };
  const isClosed = [fenced, objection, awaited, failure, writesRefused].some(each => (each ?? null) !== null);
  if (isClosed) {
    const why = fenced
      ? 'it is fenced, because another site has replaced it'
      : (objection ?? attention(info));
    return { state: 'incomplete', detail: `stays closed: ${why}${nextStep === null ? '' : `. ${nextStep}`}` };
  }
  if (role !== 'PRIMARY') return { state: 'skipped', detail: 'not a primary' };
  if (!wasClosed) return { state: 'skipped', detail: 'open already' };
  return { state: 'done', detail: info.cold ? 'cold; it opens at its first request' : 'open' };
}
