/**
 * This server's copy of the site's TLS keys, and of the pins that paired sites have announced. The sys tenant
 * holds the original. A file keeps the copy, so that it is complete without a majority.
 *
 * A rotation needs no agreement between sites. A server presents whichever of its keys a client names, and a
 * client that has learned of a new key accepts no other. A key must therefore never be announced before every
 * server has stored it.
 */
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { must } from '../../../base/assert.ts';
import { messageOf, ObError } from '../../../base/errors.ts';
import { SerialQueue } from '../../../base/serial-queue.ts';
import { pinsOf } from '../../../codec/pinned-user.ts';
import type { Disk } from '../../../platform/disk.ts';
import type { Logger } from '../../../platform/logger.ts';
import { derivePinnedKey, type PinnedKey } from '../../../platform/pinned-key.ts';
import { setPinSuccessors } from '../../../platform/pinned-tls.ts';
import type { Random } from '../../../platform/random.ts';
import { decryptJson, encryptJson } from '../../../rpc/encrypted-json.ts';
import type { SecretBox } from '../../../rpc/secret-box.ts';
import { userOf } from './credential.ts';
import { rotationsMax } from '../limits.ts';
import type { SiteState, SiteStore } from '../site-store.ts';

export const keyStateSchema = z.object({
  keySeeds: z.array(z.string()),
  rotations: z.int(),
  /** For each paired site that has rotated its key: the pins in its credential, and its current pin. */
  rotated: z.array(z.object({ pins: z.array(z.string()).readonly(), pin: z.string() })),
  /** The site has admitted an invited proxy. Every server needs this to check a proxy's login. */
  hasInvitedProxy: z.boolean().optional(),
});
export type KeyState = z.output<typeof keyStateSchema>;

export const keyStateOf = ({ keySeeds, rotations, pairings, proxies }: SiteState): KeyState => ({
  keySeeds: [...keySeeds],
  rotations,
  hasInvitedProxy: proxies.length > 0,
  rotated: pairings.flatMap(({ secret, pin }) => {
    const pins = pinsOf(userOf(secret ?? ''));
    return pins === undefined || pin === undefined || pins.includes(pin) ? [] : { pins, pin };
  }),
});

/** `distribute` throws unless every server has stored the state. A retried rotation reuses the same key. */
export async function rotateKey(
  store: SiteStore,
  random: Random,
  distribute: (state: KeyState) => Promise<void>,
): Promise<void> {
  const next = store.state.rotations + 1;
  if (next > rotationsMax)
    throw new ObError('OBS_SITE_KEY_NOT_ROTATED', {
      why: `a site can rotate it at most ${rotationsMax} times`,
    });
  const seed = Buffer.from(random.bytes(32)).toString('hex');
  await store.update(({ keySeeds }) => (keySeeds.length < next ? { keySeeds: [...keySeeds, seed] } : {}));
  await distribute(keyStateOf(store.state));
  await store.update(({ rotations }) => ({ rotations: Math.max(rotations, next) }));
}

interface SiteKeysOptions {
  readonly directory: string;
  readonly secretKey: Uint8Array;
  readonly box: SecretBox;
  readonly disk: Disk;
  readonly logger: Logger;
}

const context = 'site keys';

export class SiteKeys {
  /** The oldest key is first. A rotation extends this array, which the listener reads for each connection. */
  readonly all: PinnedKey[];
  readonly #options: SiteKeysOptions;
  readonly #path: string;
  readonly #saves = new SerialQueue();
  #state: KeyState = { keySeeds: [], rotations: 0, rotated: [] };
  #saved = this.#state;
  /** Every poll repeats a failed save, but only the first failure is logged. */
  #hasSaveFailed = false;

  constructor(options: SiteKeysOptions) {
    this.#options = options;
    this.#path = `${options.directory}/tls.keys`;
    this.all = [derivePinnedKey(options.secretKey, 'site')];
  }

  get pin(): string {
    return must(this.all[this.#state.rotations], 'the current TLS key').pin;
  }

  get hasInvitedProxy(): boolean {
    return this.#state.hasInvitedProxy === true;
  }

  /** A damaged file is ignored, and replaced from the sys tenant. */
  async load(): Promise<void> {
    const { disk, box } = this.#options;
    try {
      const bytes = await disk.readFile(this.#path);
      if (bytes === undefined) return;
      this.#saved = keyStateSchema.parse(decryptJson(box, context, Buffer.from(bytes).toString()));
    } catch (error) {
      this.#warn("cannot read the site's TLS keys; they will be taken from the sys tenant", error);
    }
    this.use(this.#saved);
  }

  /** Ignores a state from before a rotation that this server knows of. */
  use(state: KeyState): void {
    const { keySeeds, rotations, rotated } = state;
    if (keySeeds.length < this.#state.keySeeds.length || rotations < this.#state.rotations) return;
    this.all.push(...keySeeds.slice(this.all.length - 1).map(seed => derivePinnedKey(seed, 'site')));
    this.#state = state;
    const successors: Record<string, string> = {};
    for (const { pins, pin } of rotated) for (const old of pins) successors[old] = pin;
    // A credential has this site's pin too, and a client accepts either.
    for (const { pin } of this.all) successors[pin] = this.pin;
    setPinSuccessors(successors);
  }

  /** Resolves with false if the file cannot be written. */
  save(): Promise<boolean> {
    const { disk, box } = this.#options;
    return this.#saves.run(async () => {
      const state = this.#state;
      if (isDeepStrictEqual(state, this.#saved)) return true;
      try {
        await disk.replaceFile(this.#path, Buffer.from(encryptJson(box, context, state)));
      } catch (error) {
        if (!this.#hasSaveFailed) this.#warn("cannot save the site's TLS keys; this will be retried", error);
        this.#hasSaveFailed = true;
        return false;
      }
      this.#saved = state;
      this.#hasSaveFailed = false;
      return true;
    });
  }

  #warn(message: string, error: unknown): void {
    this.#options.logger.warn({ path: this.#path, error: messageOf(error) }, message);
  }
}
