/** Mistakes that an implementation of the protection modes invites. The tests prove that each is caught. */
import { type MonoMs, monoMs, type WallMicros } from '../../../src/base/scalars.ts';
import { type Position, PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import { copyOfReply, isSynchronous, type StandbyId } from '../../../src/role/protection/record.ts';
import type { RoleRow } from '../../../src/role/row.ts';
import type { ProtectionMutant } from './protection.ts';

export const protectionMutants: Readonly<Record<string, ProtectionMutant>> = {
  'a new leader ignores the lease of the previous one': {
    core: class extends PrimaryCore {
      constructor(row: RoleRow, end: Position) {
        super(row, end, monoMs(0));
      }
    },
  },

  'lowering the mode does not wait for the lease': {
    core: class extends PrimaryCore {
      override delayMs(position: Position): number {
        return this.record.mode === 'maximum-performance' ? 0 : super.delayMs(position);
      }
    },
  },

  'any standby confirms a commit': {
    core: class extends PrimaryCore {
      override acked(standby: StandbyId, position: Position, now: MonoMs): void {
        super.acked(this.record.standby ?? standby, position, now);
      }
    },
  },

  'any poll gives the lease up': {
    core: class extends PrimaryCore {
      override reply(standby: StandbyId, mayGrant: boolean, now: MonoMs) {
        const reply = super.reply(standby, mayGrant, now);
        this.confirmed(standby, Number.MAX_SAFE_INTEGER);
        return reply;
      }
    },
  },

  'maximum availability degrades before that is stored': {
    core: class extends PrimaryCore {
      override release(position: Position, waitedMs: number): boolean {
        const { mode, timeoutMs } = this.record;
        return (
          (mode === 'maximum-availability' && waitedMs >= timeoutMs) || super.release(position, waitedMs)
        );
      }
    },
  },

  'a bounded RPO slows commits and never holds them': {
    core: class extends PrimaryCore {
      override delayMs(position: Position): number {
        const { mode, lease } = this.record;
        return Math.min(
          super.delayMs(position),
          isSynchronous(mode) || lease !== null ? Number.POSITIVE_INFINITY : 5,
        );
      }
    },
  },

  'a degraded tenant never resynchronizes': {
    core: class extends PrimaryCore {
      override plan(end: Position, waitedMs: number, now: MonoMs, wall: WallMicros) {
        return this.record.degraded.at(-1)?.to === null ? null : super.plan(end, waitedMs, now, wall);
      }
    },
  },

  'a switchover stops writes before the lease has ended': {
    effects: (site, effect) => {
      if (effect.kind !== 'store.compareAndSet') return undefined;
      const [expected, next] = effect.parameters;
      if (expected.revision === site.row.revision && next.step === 'S3') site.refused = true;
      return undefined;
    },
  },

  'the standby ignores the floor of its lease': { lease: lease => ({ ...lease, floorLsn: 0 }) },

  'the standby stays recorded as synchronized when the mode is lowered': {
    copy: (row, setting, lease, endLsn) =>
      row.protection?.synchronizedIn === row.epoch ? null : copyOfReply(row, setting, lease, endLsn),
  },

  'the standby counts on its lease for too long': { lease: lease => ({ ...lease, ms: 2 * lease.ms }) },

  'the standby takes maximum availability for maximum protection': {
    lease: lease => ({ ...lease, mode: 'maximum-protection' }),
  },
};
