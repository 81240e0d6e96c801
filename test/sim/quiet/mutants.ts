/** Mistakes in the rules for idle tenants' standbys. */
import { must } from '../../../src/base/assert.ts';
import { lsn, scn } from '../../../src/base/scalars.ts';
import type { LinkHeartbeat, QuietStatement } from '../../../src/codec/peer-message.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { ClosedEnds } from '../../../src/standby/closed-scn.ts';
import { PullStream } from '../../../src/standby/network/pull-stream.ts';
import { type DatedLinkHeartbeat, SourceLink } from '../../../src/standby/network/source-link.ts';
import { Subscription } from '../../../src/standby/network/subscription.ts';
import { LinkHeartbeatBuilder } from '../../../src/standby/quiet-rule.ts';
import { TransitMeter } from '../../../src/standby/transit-meter.ts';
import type { Mutant } from '../mutation.ts';
import { during, misreport, wrap } from '../patch.ts';
import { Copy } from './site.ts';
import { QuietWorld } from './world.ts';

let clock: Clock | undefined;
let isReadingDisk = false;
const redated = new WeakMap<DatedLinkHeartbeat, DatedLinkHeartbeat>();
const latestScns = new WeakMap<LinkHeartbeatBuilder, Partial<Record<keyof LinkHeartbeat, number>>>();

const restate = (statement: QuietStatement | null, change: Partial<QuietStatement>) =>
  statement && { ...statement, ...change };

const mutants: readonly Mutant[] = [
  {
    mistake: 'a link heartbeat covers a tenant that has lost its lease',
    patches: [
      during(
        Subscription.prototype,
        it => it.joinLinkHeartbeat,
        wrap(
          LinkHeartbeatBuilder.prototype,
          it => it.cover,
          (real, source, promise) => real(source, promise) ?? source.closedScn(),
        ),
      ),
    ],
    caughtBy: /D8/,
    seed: 6,
  },
  {
    mistake: 'a link heartbeat covers a tenant whose description has changed',
    patches: [
      wrap(
        LinkHeartbeatBuilder.prototype,
        it => it.cover,
        (real, source, promise) => real(source, { ...promise, revision: source.revision() }),
      ),
    ],
    caughtBy: /G9.*not told/,
    seed: 5,
  },
  {
    mistake: 'a link heartbeat states the closed SCN of the most current tenant',
    patches: [
      wrap(
        LinkHeartbeatBuilder.prototype,
        it => it.cover,
        function (real, source, promise) {
          const closedScn = real(source, promise);
          const latest = latestScns.get(this) ?? {};
          const kind = promise.isRelayed ? 'relayed' : 'direct';
          latestScns.set(this, { ...latest, [kind]: Math.max(latest[kind] ?? 0, closedScn ?? 0) });
          return closedScn;
        },
      ),
      wrap(
        LinkHeartbeatBuilder.prototype,
        it => it.build,
        function (real) {
          const heartbeat = real();
          const { direct = 0, relayed = 0 } = latestScns.get(this) ?? {};
          return {
            direct: restate(heartbeat.direct, { closedScn: scn(direct) }),
            relayed: restate(heartbeat.relayed, { closedScn: scn(relayed) }),
          };
        },
      ),
    ],
    caughtBy: /D8/,
    seed: 7,
  },
  {
    mistake: 'a link heartbeat leaves out how stale a relaying standby is',
    patches: [
      wrap(
        LinkHeartbeatBuilder.prototype,
        it => it.build,
        real => {
          const heartbeat = real();
          return { ...heartbeat, relayed: restate(heartbeat.relayed, { staleMicros: 0 }) };
        },
      ),
    ],
    caughtBy: /D8/,
    seed: 1,
  },
  {
    mistake: 'a quiet standby is dated by the clock, not by the last link heartbeat',
    patches: [
      // Every link heartbeat is heard again, with the present time, whenever a subscription looks at it.
      wrap(
        QuietWorld.prototype,
        it => it.run,
        function (real) {
          clock = this.clock;
          return real();
        },
      ),
      during(
        PullStream.prototype,
        it => it.refresh,
        misreport(
          SourceLink.prototype,
          it => it.heartbeat,
          heartbeat => {
            const wall = must(clock, 'a clock').wall();
            if (heartbeat === null || heartbeat.wall === wall) return heartbeat;
            if (redated.get(heartbeat)?.wall !== wall) redated.set(heartbeat, { ...heartbeat, wall });
            return must(redated.get(heartbeat), 'a heartbeat');
          },
        ),
      ),
    ],
    caughtBy: /D8/,
    seed: 1,
  },
  {
    mistake: 'a closed SCN counts for a copy that lacks the log before it',
    patches: [
      wrap(
        ClosedEnds.prototype,
        it => it.at,
        (real, position) => real({ ...position, lsn: lsn(Number.MAX_SAFE_INTEGER) }),
      ),
    ],
    caughtBy: /D8/,
    seed: 1,
  },
  {
    mistake: 'a subscription stays quiet while its new log waits for the disk',
    patches: [
      wrap(
        Copy.prototype,
        it => it.write,
        function (real, ...entry) {
          isReadingDisk = this.diskReadMs > 0;
          real(...entry);
          isReadingDisk = false;
        },
      ),
      wrap(
        Subscription.prototype,
        it => it.wake,
        real => (isReadingDisk ? undefined : real()),
      ),
    ],
    caughtBy: /D8/,
    seed: 1,
  },
  {
    mistake: 'an idle subscription never goes quiet',
    patches: [
      wrap(
        LinkHeartbeatBuilder.prototype,
        it => it.cover,
        () => null,
      ),
    ],
    caughtBy: /G9.*cost/,
    seed: 1,
  },
  {
    mistake: 'the response to a subscription is dated by its arrival',
    patches: [
      wrap(
        TransitMeter.prototype,
        it => it.subscribing,
        () => {},
      ),
    ],
    caughtBy: /D8.*flush lag/,
    seed: 1671581487,
  },
];

export const quietMutants = mutants.map(mutant => ({ ...mutant, seedsMax: 60 }));
