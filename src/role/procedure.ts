/**
 * The building blocks of role changes. A procedure is a generator that yields one effect at a time and is
 * resumed with the effect's result or error. It reads like a runbook but does no I/O, awaits nothing and
 * reads no clock. The caller decides when each effect runs, and can simulate a crash before or after it.
 */
import type { ObError } from '../base/errors.ts';
import type { WallMicros } from '../base/scalars.ts';
import type { ServerGrant } from './observer/lease-share.ts';
import type { RolePorts } from './ports.ts';
import type { EpochStart, RoleRow } from './row.ts';
import type { JournalEntry, StepReport } from './steps.ts';

type PortName = keyof RolePorts;
type Method<P extends PortName> = keyof RolePorts[P] & string;

type EffectOf<P extends PortName> = {
  [M in Method<P>]: RolePorts[P][M] extends (...parameters: infer A) => unknown
    ? { readonly kind: `${P}.${M}`; readonly port: P; readonly method: M; readonly parameters: A }
    : never;
}[Method<P>];

/** One call of a port: `kind` is `<port>.<method>`. */
export type RoleEffect = { [P in PortName]: EffectOf<P> }[PortName];

export type Procedure<T> = Generator<RoleEffect, T, unknown>;

type ResultOf<P extends PortName, M extends Method<P>> = RolePorts[P][M] extends (
  ...parameters: never
) => Promise<infer R>
  ? R
  : never;

type ParametersOf<P extends PortName, M extends Method<P>> = RolePorts[P][M] extends (
  ...parameters: infer A
) => unknown
  ? A
  : never;

/** Yields a call of a port and gives its result; the port's error is thrown here. */
export function* call<P extends PortName, M extends Method<P>>(
  port: P,
  method: M,
  ...parameters: ParametersOf<P, M>
): Procedure<ResultOf<P, M>> {
  const effect = { kind: `${port}.${method}`, port, method, parameters } as unknown as RoleEffect;
  return (yield effect) as ResultOf<P, M>;
}

/** Evidence of a newer epoch, from another site or an archive. */
export interface EpochSign {
  readonly epoch: RoleRow['epoch'];
  readonly site: string;
  readonly address: string | null;
  /** `opened`: that site decided to open under it. `claimed`: it is only claimed in an archive chain. */
  readonly certainty: 'opened' | 'claimed';
  /** The epoch starts of the newer history, or empty if they were not reported. */
  readonly openings: readonly EpochStart[];
  /** The site has only said that it knows the epoch, which may be this site's own. */
  readonly isReport?: true;
  /** It prevails over this site's equal epoch, whatever their site ids. */
  readonly winsTie?: true;
}

/** The witnesses that a tenant's restart check need not hear from. Sites are named by id. */
export interface Excused {
  readonly sites: readonly string[];
  readonly archive: boolean;
}

export interface RoleSettings {
  /** It follows with a reader's credential, so no primary would learn of its promotion. */
  readonly isReader?: boolean;
  /** This site's peer address, which it gives to sites that must follow it; null if it has none. */
  readonly address: string | null;
  readonly drainMs: number;
  readonly catchUpMs: number;
  readonly fenceRetryMs: number;
  /**
   * How long an interrupted role change waits for a command before the site ends it. If this is 0 or absent,
   * it waits indefinitely.
   */
  readonly recoverMs?: number;
  /** A leader served the tenant a moment ago, so it had passed the restart check. */
  readonly wasJustServed: boolean;
  /** A standby that confirmed the tenant while it was cold. The restart check's first round skips it. */
  readonly confirmedBy?: string | null;
  /** Its site has found no notice of a claim since it restarted. That round then needs no archive. */
  readonly isUnclaimed?: boolean;
  /** The witnesses that the site's operator has decided to do without (`tenant open --all`). */
  readonly excused?: Excused | undefined;
  /** The site's current uptime period (`ColdSite`), if the tenant has ever been cold. */
  readonly uptimePeriod?: number | undefined;
  /** The source may be dormant, and background requests should not wake it. `source-awake` ends this. */
  readonly awaitsSource?: boolean;
  /** The site's only server is about to stop, and could not finish a switchover. */
  readonly isStopping?: boolean;
  /** The site is enrolled for automatic failover. */
  readonly isEnrolled?: boolean;
  /** The site's lease, while this server holds it. */
  readonly heldLease?: Pick<ServerGrant, 'enrolment' | 'peer' | 'isAssured' | 'failoverMs'> | null;
  /** Other tenants of this one's automatic failover are still being promoted. `batch-ended` ends this. */
  readonly awaitsBatch?: boolean;
}

/** The state that a site's procedures share and can read besides their arguments. The core owns it. */
export interface RoleContext {
  readonly settings: RoleSettings;
  /** The time of the step that resumed this procedure. */
  now(): WallMicros;
  /** The newest row that this site has seen. */
  row(): RoleRow;
  /** Set as soon as a newer epoch is seen, before the row records it. */
  fencing(): EpochSign | null;
  /** True if an operator chose to open without the restart check. */
  openAnyway(): boolean;
  /** Why the restart check blocks a primary. Null once it has passed, or if it was not needed. */
  unconfirmed(): ObError | null;
  /**
   * True if this site restarted in its current epoch as primary or during a role change, and has not yet
   * confirmed that no other site was promoted.
   */
  owesRestartCheck(): boolean;
  restartCheckPassed(): void;
  /** The requesting site of each restart check that is running for a seal without a grant. */
  readonly sealAskers: string[];
  learn(row: RoleRow): void;
  progress(report: StepReport): void;
  /** Returns the step's start time, which it sets to now if `begins`. */
  stepStart(operationId: string, step: JournalEntry['step'], begins: boolean): WallMicros;
}

/** Formats an error for display and storage: its code and message, without the cause. */
export const briefError = (error: ObError): string => `${error.code}: ${error.message}`;
