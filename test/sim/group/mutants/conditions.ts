/**
 * Conditions under which most seeds meet a mistake, and meet it soon. They replace a part of what the seed
 * has drawn.
 */
import type { Alteration } from '../swarm.ts';

/** Each sees what those before it made of the options. */
export const combined =
  (...alterations: readonly Alteration[]): Alteration =>
  drawn =>
    alterations.reduce((options, alter) => ({ ...options, ...alter(options) }), drawn);

/** Small writes, and a short quiet phase at the end. */
export const light: Alteration = ({ load, leaseMs, net }) => ({
  load: { ...load, bodyBytesMax: 40, burstMax: 2 },
  net: { ...net, doubled: 0 },
  quietMs: leaseMs * 4,
});

const small = combined(light, ({ leaseMs }) => ({
  members: 3,
  spares: 0,
  upheaval: null,
  chaosMs: leaseMs * 15,
}));

/** Frequent short crashes and partitions. */
export const stormy = combined(small, ({ leaseMs, process, links }) => ({
  process: { ...process, crashEveryMs: leaseMs * 8, restartMsMax: leaseMs / 2, hasPowerLoss: true },
  links: { ...links, partitionEveryMs: leaseMs * 2, partitionMsMax: leaseMs * 3 },
}));

/** No crashes, partitions, lost messages or rot. */
export const calm = combined(small, ({ process, links, net, disk }) => ({
  process: { ...process, crashEveryMs: 0, hasWipe: false },
  links: { ...links, partitionEveryMs: 0, clogEveryMs: 0 },
  net: { ...net, lost: 0 },
  disk: { ...disk, hasRot: false },
}));

/** Little happens before the last outage (`../outages.ts`). */
export const outageOnly = combined(calm, ({ leaseMs }) => ({ chaosMs: leaseMs * 2 }));

export const lossy: Alteration = ({ net }) => ({ net: { ...net, lost: 200 } });

export const slowDisks: Alteration = ({ disk }) => ({ disk: { ...disk, latencyMs: [3, 20] } });

export const frequentFlashbacks: Alteration = ({ operator, leaseMs }) => ({
  operator: { ...operator, modeEveryMs: leaseMs / 2 },
});

/** Streams go quiet soon and often. */
export const mostlyIdle: Alteration = ({ leaseMs }) => ({
  quiescence: { afterMs: leaseMs / 10, lullEvery: 4, hasNodesWithoutLeases: false, hasSmallSkew: true },
});

/** An operator changes the members and the access mode often. */
export const frequentChanges: Alteration = ({ operator, leaseMs }) => ({
  spares: 1,
  operator: { ...operator, configEveryMs: leaseMs * 2, modeEveryMs: leaseMs * 4 },
});

/** Followers often wake by themselves, or refuse an offer. */
export const frequentPriorities: Alteration = ({ operator, leaseMs }) => ({
  operator: { ...operator, priorityEveryMs: leaseMs / 4 },
});
