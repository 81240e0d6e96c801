/**
 * The right program with other limits. Small ones make rare paths common. Nothing may fail under any of them.
 */
import { registerHooks } from 'node:module';
import type * as base from '../../src/base/limits.ts';
import type * as logstream from '../../src/logstream/limits.ts';
import type * as palf from '../../src/palf/limits.ts';
import type * as replica from '../../src/replica/limits.ts';
import type * as standby from '../../src/standby/limits.ts';
import type { SwarmOptions } from './group/swarm.ts';

type Limits<Module> = { readonly [Name in keyof Module]?: number };

interface Variant {
  /** Keyed by the `src` folder whose `limits.ts` defines the limits. */
  readonly limits: {
    readonly base?: Limits<typeof base>;
    readonly palf?: Limits<typeof palf>;
    readonly logstream?: Limits<typeof logstream>;
    readonly replica?: Limits<typeof replica>;
    readonly standby?: Limits<typeof standby>;
  };
  readonly options?: Partial<SwarmOptions>;
}

export const variants: Readonly<Record<string, Variant>> = {
  /** Allows two groups per window, one per write and one in flight to a replica. */
  tiny: {
    limits: { base: { flushBytesMax: 1 }, palf: { windowGroupsMax: 2, pushGroupsMax: 1, pushBytesMax: 1 } },
  },
  /** Replicas cache almost no committed log, so they read it from disk. */
  forgetful: {
    limits: {
      palf: { committedEndsMax: 1 },
      logstream: {
        tailBytesMax: 1,
        tailBytesIdle: 1,
        readPositionsMax: 1,
        landmarkSpacingBytes: 3_000,
        repairChunkBytes: 1,
      },
    },
  },
  /** Splits entries into many parts and sends log in small messages. */
  split: {
    limits: {
      base: { groupBytesMax: 2_300, flushBytesMax: 5_000 },
      palf: { splitBytesMin: 64, pushBytesMax: 5_000, pushBytesInFlightMax: 12_000 },
    },
  },
  /** No record of durable ends exists, as at the first start after a release before 0.5.0. */
  unrecorded: { limits: {}, options: { recordsEnds: false } },
};

const urlOf = (folder: string): string => new URL(`../../src/${folder}/limits.ts`, import.meta.url).href;

/** Substitutes the limits modules of this process. Throws if one was loaded before, or has no such limit. */
export async function setLimits({ limits }: Variant): Promise<void> {
  const modules = new Map(
    Object.entries(limits).map(([folder, values]) => [urlOf(folder), Object.entries(values)]),
  );
  registerHooks({
    load(url, context, nextLoad) {
      const overrides = modules.get(url)?.map(([name, value]) => `export const ${name} = ${value};`);
      if (overrides === undefined) return nextLoad(url, context);
      return {
        format: 'module',
        shortCircuit: true,
        source: [`export * from '${url}?real';`, ...overrides].join('\n'),
      };
    },
  });
  for (const [url, values] of modules) {
    const [real, substituted] = [await import(`${url}?real`), await import(url)];
    for (const [name, value] of values)
      if (!(name in real) || substituted[name] !== value) throw new Error(`${name} of ${url} cannot be set`);
  }
}
