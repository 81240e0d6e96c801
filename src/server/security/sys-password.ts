/** Who may log in as a user without a password, the warning that root@sys has none, and its reset. */
import { stat } from 'node:fs/promises';
import { must } from '../../base/assert.ts';
import { isFatal } from '../../base/errors.ts';
import { type Clock, sleep, within } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import type { Random } from '../../platform/random.ts';
import { peerUid } from '../../platform/socket-owner.ts';
import type { SysTenant } from '../../replica/sys-tenant.ts';
import type { DirectoryOwner } from '../../sql/connection-login.ts';
import type { TenantDirectory } from '../../sql/directory.ts';
import { writeInternally } from '../../sql/internal-session.ts';
import { credentialsOf, readUser, rootUser, rootWith, storeUser } from '../../sql/users.ts';

/** The sys tenant may be on an unreachable server, and role commands must not wait for it. */
const readWaitMs = 250;
const retryMs = 1_000;

export async function directoryOwner(path: string, token: string): Promise<DirectoryOwner> {
  const owners = [0, (await stat(path)).uid, process.getuid?.()];
  return { token, isPeer: async ends => owners.includes((await peerUid(ends)) ?? -1) };
}

/** Runs at the root service, whose server leads the sys tenant. */
export async function setSysPassword(
  { sys }: { readonly sys: SysTenant | null },
  password: string,
  random: Random,
): Promise<void> {
  const { replica } = must(sys, 'the sys tenant of the root service');
  const root = rootWith(await credentialsOf(password, random));
  await writeInternally(replica.engine, session => storeUser(session, root));
}

export class SysPasswordWatch {
  readonly #tenants: TenantDirectory;
  readonly #clock: Clock;
  readonly #onFatal: (error: unknown) => void;
  #isSet: boolean | null = null;
  #reading: Promise<void> | null = null;
  #stopped = false;

  constructor(tenants: TenantDirectory, clock: Clock, onFatal: (error: unknown) => void) {
    this.#tenants = tenants;
    this.#clock = clock;
    this.#onFatal = onFatal;
  }

  /** Whether root@sys has a password. If `sys` is slow or unavailable, the last known value or null. */
  async isSet(): Promise<boolean | null> {
    this.#reading ??= this.#read()
      .catch((error: unknown) => {
        if (isFatal(error) && !this.#stopped) this.#onFatal(error);
      })
      .finally(() => {
        this.#reading = null;
      });
    await within(this.#clock, readWaitMs, this.#reading);
    return this.#isSet;
  }

  /** Logs the warning, if it applies, as soon as the sys tenant can be read. */
  async warn(logger: Logger): Promise<void> {
    while (!this.#stopped && (await this.isSet()) === null) await sleep(this.#clock, retryMs);
    if (this.#isSet === false)
      logger.warn(
        {},
        "root@sys has no password; as the owner of the data directory, log in and run ALTER USER root IDENTIFIED BY '...'",
      );
  }

  stop(): void {
    this.#stopped = true;
  }

  async #read(): Promise<void> {
    const sys = this.#tenants.find('sys');
    const root = sys === undefined ? undefined : await readUser(sys.engine, rootUser);
    if (root !== undefined) this.#isSet = root.nativeHash.length > 0;
  }
}
