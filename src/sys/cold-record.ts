/** What the sys tenant stores about a cold tenant. While the record stands, the log does not grow at this site (Z1). */
import type { LogPosition } from '../base/log-access.ts';
import type { RoleEpoch, TenantId } from '../base/scalars.ts';

export interface ColdRecord {
  readonly id: TenantId;
  /** Identifies one cold period at this site. Numbers only grow, and also serve as watermark tickets. */
  readonly number: number;
  /** Random, and the same at the primary and its standby. Equal tokens imply equal epochs and logs. */
  readonly token: string;
  readonly role: 'PRIMARY' | 'STANDBY';
  readonly epoch: RoleEpoch;
  readonly end: LogPosition;
  /** The id of the paired site that has the other copy, or null if the tenant has no standby. */
  readonly peer: string | null;
}
