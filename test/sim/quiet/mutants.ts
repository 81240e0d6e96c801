/** Mistakes in the rules for idle tenants' standbys. */
import { must } from '../../../src/base/assert.ts';
import { lsn, scn } from '../../../src/base/scalars.ts';
import type { LinkBeat, QuietStatement } from '../../../src/codec/peer-message.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { ClosedEnds } from '../../../src/standby/closed-scn.ts';
import { PullStream } from '../../../src/standby/network/pull-stream.ts';
import { type HeardBeat, SourceLink } from '../../../src/standby/network/source-link.ts';
import { Subscription } from '../../../src/standby/network/subscription.ts';
import { BeatBuilder } from '../../../src/standby/quiet-rule.ts';
import { TransitMeter } from '../../../src/standby/transit-meter.ts';
import type { Mutant } from '../mutation.ts';
import { during, misreport, wrap } from '../patch.ts';
import { Copy } from './site.ts';
import { QuietWorld } from './world.ts';

let clock: Clock | undefined;
let isReadingDisk = false;
const redated = new WeakMap<HeardBeat, HeardBeat>();
const latestScns = new WeakMap<BeatBuilder, Partial<Record<keyof LinkBeat, number>>>();

const restate = (statement: QuietStatement | null, change: Partial<QuietStatement>) =>
  statement && { ...statement, ...change };

const mutants: readonly Mutant[] = [
  {
    mistake: 'a beat covers a tenant that has lost its lease',
    patches: [
      during(
        Subscription.prototype,
        it => it.joinBeat,
        wrap(
          BeatBuilder.prototype,
          it => it.cover,
          (real, source, promise) => real(source, promise) ?? source.closedScn(),
        ),
      ),
    ],
    caughtBy: /D8/,
    seed: 6,
  },
  {
    mistake: 'a beat covers a tenant whose description has changed',
    patches: [
      wrap(
        BeatBuilder.prototype,
        it => it.cover,
        (real, source, promise) => real(source, { ...promise, revision: source.revision() }),
      ),
    ],
    caughtBy: /G9.*not told/,
    seed: 5,
  },
  {
    mistake: 'a beat states the closed SCN of the most current tenant',
    patches: [
      wrap(
        BeatBuilder.prototype,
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
        BeatBuilder.prototype,
        it => it.beat,
        function (real) {
          const beat = real();
          const { direct = 0, relayed = 0 } = latestScns.get(this) ?? {};
          return {
            direct: restate(beat.direct, { closedScn: scn(direct) }),
            relayed: restate(beat.relayed, { closedScn: scn(relayed) }),
          };
        },
      ),
    ],
    caughtBy: /D8/,
    seed: 7,
  },
  {
    mistake: 'a beat leaves out how stale a relaying standby is',
    patches: [
      wrap(
        BeatBuilder.prototype,
        it => it.beat,
        real => {
          const beat = real();
          return { ...beat, relayed: restate(beat.relayed, { staleMicros: 0 }) };
        },
      ),
    ],
    caughtBy: /D8/,
    seed: 1,
  },
  {
    mistake: 'a quiet standby is dated by the clock, not by the last beat',
    patches: [
      // Every beat is heard again, with the present time, whenever a subscription looks at it.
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
          it => it.beat,
          beat => {
            const wall = must(clock, 'a clock').wall();
            if (beat === null || beat.wall === wall) return beat;
            if (redated.get(beat)?.wall !== wall) redated.set(beat, { ...beat, wall });
            return must(redated.get(beat), 'a beat');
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
        BeatBuilder.prototype,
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
