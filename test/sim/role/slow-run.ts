/**
 * One failover whose probe gets no answer, because the primary is slow, has moved, is known only by its
 * archive, or has just died. Checks W13: a channel that hears the primary stops a failover unless it is
 * forced, and a dead site is not waited for.
 */
import { must } from '../../../src/base/assert.ts';
import type { SignChannel } from '../../../src/role/failover/signs-of-life.ts';
import { peerSilenceMs } from '../../../src/standby/limits.ts';
import { checkAll, InvariantBroken } from './invariants/all.ts';
import type { OverrideRun } from './override-run.ts';
import { integers } from './random-run.ts';
import { archivePeriodMs } from './sign-channels.ts';
import { World } from './world.ts';

const fates = ['slow', 'moved', 'archiving', 'killed', 'powered off', 'lost with only an archive'] as const;
type Fate = (typeof fates)[number];

/** The time that the failover of a dead primary may spend on watching it. */
const waitMsMax: Partial<Record<Fate, number>> = {
  killed: 1_000,
  'powered off': peerSilenceMs + 2_000,
  'lost with only an archive': archivePeriodMs + 1_000,
};

/** Sets the scene, and returns the channel that still hears the primary, if it is alive. */
function befall(world: World, fate: Fate, random: () => number): SignChannel | null {
  const { channels } = world;
  const { signals, now } = channels;
  const signal = (channel: SignChannel, gapMsMax: number, endsAt: number): SignChannel => {
    signals.set(channel, { gapMs: 50 + random() * gapMsMax, endsAt });
    return channel;
  };
  const others = ['login', 'pairing', 'observer', 'archive'] as const;
  channels.skewMs = (random() - 0.5) * 100_000;
  switch (fate) {
    case 'slow':
      channels.slow.add('B>A').add('A>B');
      return signal('subscription', 4_500, Infinity);
    case 'moved':
      world.cut.add('B>A');
      signal('subscription', 450, now - 10_000);
      return signal(must(others[Math.floor(random() * others.length)], 'a channel'), 6_000, Infinity);
    case 'archiving':
      return signal('archive', 12_000, Infinity);
    case 'lost with only an archive':
      signal('archive', 12_000, now);
      break;
    case 'killed':
    case 'powered off': {
      channels.isReset = fate === 'killed';
      // The last signs may still be in flight when the command is given.
      const endsAt = now + random() * 500;
      for (const channel of ['subscription', ...others] as const) signal(channel, 450, endsAt);
    }
  }
  world.crash('A');
  return null;
}

/** Returns how the run ended. Throws on a broken invariant. */
export function runSlowLink({ seed, mutant }: OverrideRun): Record<string, number> {
  const random = integers(seed);
  const fate = must(fates[seed % fates.length], 'a fate');
  const transport = fate.includes('archiv') ? 'archive' : 'both';
  const world = new World({ sites: 2, transport, random, check: checkAll, ...(mutant && { mutant }) });
  world.write();
  world.settle();
  const channel = befall(world, fate, random);
  const isForced = channel !== null && random() < 0.2;
  const saysDown = fate === 'lost with only an archive' || random() < 0.3;
  const beganAt = world.channels.now;
  const token = world.command('B', {
    kind: 'activate',
    operationId: world.newOperationId(),
    maxLagMs: null,
    force: isForced,
    overrides: saysDown ? ['primary'] : random() < 0.3 ? ['archive', 'unapplied'] : [],
    verify: random() < 0.3,
  });
  for (let round = 0; round < 100 && !world.replies.has(token); round += 1) {
    world.wake();
    world.settle();
  }
  const reply = world.replies.get(token);
  const outcome = reply?.kind === 'failed' ? reply.error.details['witnesses'] : reply?.kind;
  const expected = isForced ? 'ok' : (channel ?? 'ok');
  if (outcome !== expected)
    throw new InvariantBroken(
      `W13: the primary was ${fate}, and the outcome ${outcome} instead of ${expected}`,
    );
  const { row, pulling } = world.site('B');
  if (outcome !== 'ok' && (row.operation !== null || !pulling))
    throw new InvariantBroken('W13: the standby does not follow after the refusal');
  const waitedMs = world.channels.now - beganAt;
  if (waitedMs > (waitMsMax[fate] ?? waitedMs))
    throw new InvariantBroken(`W13: the failover waited ${waitedMs} ms for a primary that was ${fate}`);
  return { [isForced ? 'overridden' : (channel ?? fate)]: 1 };
}
