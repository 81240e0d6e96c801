/**
 * The role protocol between two sites of a tenant: JSON requests and replies, validated and bounded. Refusals
 * are sent as catalogued errors, not as replies. Every request is idempotent by its operation id, so a caller
 * retries after a lost response.
 */
import type { LogPosition } from '../../base/log-access.ts';
import { lsn, type RoleEpoch, roleEpoch, scn } from '../../base/scalars.ts';
import { JsonFields } from './json-fields.ts';
import { roleOpeningsMax, roleProbesMax, roleSitesMax } from '../limits.ts';
import type {
  EpochStart,
  AnnouncedTarget,
  KnownPrimary,
  LogSuffix,
  SealRecord,
  SiteAddress,
  SwitchoverStatus,
  TenantRole,
} from '../row.ts';

export type ControlRequest =
  /** Requests the site's identity, role and log position. */
  | { readonly op: 'describe' }
  /**
   * A restarted primary of `epoch` asks whether this site or a downstream standby was promoted. `asked` lists
   * the sites that another site already queries.
   */
  | { readonly op: 'vouch'; readonly epoch: RoleEpoch; readonly asked: readonly { readonly site: string }[] }
  /** Announces the target of an imminent switchover. `told` lists the sites that another site notifies. */
  | {
      readonly op: 'heir-notice';
      readonly heir: AnnouncedTarget;
      readonly told: readonly { readonly site: string }[];
      /** The id of a switchover that ended before its seal. The request then withdraws its notice. */
      readonly withdraws?: string;
    }
  /** Names the other standbys of the recipient's primary. */
  | { readonly op: 'sibling-notice'; readonly siblings: readonly Pick<SilentSite, 'site' | 'address'>[] }
  /** Runs the first half of a switchover at the primary, with the caller as its target. */
  | {
      readonly op: 'seal';
      readonly operationId: string;
      readonly epoch: RoleEpoch;
      readonly target: SiteAddress;
      readonly archiveName: string | null;
      /** Asks for a grant with `SealRecord.promisedIn`. */
      readonly promisedIn?: string;
      /** The caller's name for the tenant, which tells it from another copy at its site. */
      readonly promisedBy?: string;
      /** Present if the caller switches over with its group. */
      readonly group?: string;
    }
  /** Requests the exclusive right to open on this seal. */
  | {
      readonly op: 'grant';
      readonly operationId: string;
      readonly target: SiteAddress;
      readonly group?: string;
    }
  /** Checks that this seal is still valid. The caller needs no grant, because the archive decides. */
  | { readonly op: 'confirm'; readonly operationId: string }
  /** The sealed site, before it reopens, asks the recipient never to open on this seal. */
  | { readonly op: 'cancel'; readonly operationId: string; readonly epoch: RoleEpoch }
  /** The caller has cancelled the operation, and asks the recipient to reopen under a new epoch. */
  | { readonly op: 'unseal'; readonly operationId: string; readonly site: string }
  /** The caller has opened, and asks the recipient to follow it. */
  | {
      readonly op: 'follow';
      readonly operationId: string;
      readonly epoch: RoleEpoch;
      readonly site: string;
      readonly address: string;
      readonly openings: readonly EpochStart[];
    }
  /** The caller has opened under a newer epoch after a failover, so the recipient must stop. */
  | {
      readonly op: 'fence-notice';
      readonly epoch: RoleEpoch;
      /** The epoch that the failover ended. */
      readonly oldEpoch: RoleEpoch;
      readonly site: string;
      readonly address: string | null;
      readonly openings: readonly EpochStart[];
      /** The sites that forwarded the notice. The list prevents cycles. */
      readonly passed: readonly { readonly site: string }[];
    }
  /** A fenced primary reports what its log holds after the fork point. */
  | {
      readonly op: 'report-suffix';
      readonly epoch: RoleEpoch;
      readonly ownEpoch: RoleEpoch;
      readonly site: string;
      readonly suffix: LogSuffix;
    };

type ControlOp = ControlRequest['op'];

export interface SiteDescription {
  readonly incarnation: string;
  readonly site: string;
  readonly role: TenantRole;
  readonly switchoverStatus: SwitchoverStatus;
  readonly epoch: RoleEpoch;
  readonly end: LogPosition;
  readonly sealed: SealRecord | null;
  readonly openings: readonly EpochStart[];
  /** The last epoch that this site itself opened. */
  readonly opened: { readonly epoch: RoleEpoch } | null;
  readonly fencedBy: { readonly epoch: RoleEpoch } | null;
  /**
   * The id of a role change that is being rolled back. It cannot open, though the rollback may wait for a
   * dead site.
   */
  readonly undoing: string | null;
  /** This site if it is primary, otherwise the primary that it knows of. */
  readonly primary: KnownPrimary | null;
}

/** A site that may have been promoted: it is unresponsive, being promoted, or primary of the same epoch. */
export interface SilentSite {
  readonly site: string;
  readonly address: string;
  /** The site that it followed. */
  readonly knownTo: string;
  /** The error of the request, or null if the site responded. */
  readonly problem: SiteProblem | null;
}

/** A catalogued error, possibly from another release. */
interface SiteProblem {
  readonly code: string;
  readonly message: string;
}

export type ControlReply =
  | { readonly kind: 'description'; readonly description: SiteDescription }
  | {
      readonly kind: 'vouched';
      readonly description: SiteDescription;
      readonly silent: readonly SilentSite[];
    }
  /** `untold`: the downstream sites that did not accept the notice. */
  | { readonly kind: 'told'; readonly untold: readonly Pick<SilentSite, 'site' | 'address'>[] }
  | { readonly kind: 'sealed'; readonly seal: SealRecord }
  | { readonly kind: 'cancelled' }
  | { readonly kind: 'writable'; readonly epoch: RoleEpoch }
  | { readonly kind: 'following' }
  | { readonly kind: 'fenced'; readonly ownEpoch: RoleEpoch; readonly suffix: LogSuffix | null }
  /** The caller is no longer primary: this site is, or knows of a newer epoch. */
  | {
      readonly kind: 'superseded';
      readonly epoch: RoleEpoch;
      readonly site: string;
      readonly address: string | null;
      readonly openings: readonly EpochStart[];
    }
  | { readonly kind: 'noted' };

const roles = ['PRIMARY', 'STANDBY', 'RESTORE'] as const satisfies readonly TenantRole[];
const statuses = [
  'NORMAL',
  'PREPARE SWITCHING TO STANDBY',
  'SWITCHING TO STANDBY',
  'PREPARE SWITCHING TO PRIMARY',
  'SWITCHING TO PRIMARY',
  'PREPARE FLASHBACK',
  'FLASHBACK',
] as const satisfies readonly SwitchoverStatus[];
const ops = [
  'describe',
  'vouch',
  'heir-notice',
  'sibling-notice',
  'seal',
  'grant',
  'confirm',
  'cancel',
  'unseal',
  'follow',
  'fence-notice',
  'report-suffix',
] as const satisfies readonly ControlOp[];
const replyKinds = [
  'description',
  'vouched',
  'told',
  'sealed',
  'cancelled',
  'writable',
  'following',
  'fenced',
  'superseded',
  'noted',
] as const satisfies readonly ControlReply['kind'][];

/** Reads a request as it came off the wire. Throws OBS_ROLE_REQUEST_INVALID. */
export function decodeControlRequest(value: unknown): ControlRequest {
  const fields = new JsonFields(value, 'request');
  const op = fields.oneOf('op', ops);
  const request = readRequest(op, fields);
  fields.end();
  return request;
}

/** Reads a reply as it came off the wire. Throws OBS_ROLE_REQUEST_INVALID. */
export function decodeControlReply(value: unknown): ControlReply {
  const fields = new JsonFields(value, 'reply');
  const reply = readReply(fields.oneOf('kind', replyKinds), fields);
  fields.end();
  return reply;
}

function readRequest(op: ControlOp, fields: JsonFields): ControlRequest {
  switch (op) {
    case 'describe':
      return { op };
    case 'vouch':
      return {
        op,
        epoch: readEpoch(fields),
        asked: fields.list('asked', roleSitesMax, each => ({ site: each.text('site') })),
      };
    case 'heir-notice':
      return {
        op,
        heir: fields.object('heir', each => ({
          ...readReachable(each),
          sealEpoch: roleEpoch(each.whole('sealEpoch')),
          ...(each.has('operationId') && { operationId: each.text('operationId') }),
        })),
        ...(fields.has('withdraws') && { withdraws: fields.text('withdraws') }),
        told: fields.list('told', roleSitesMax, each => ({ site: each.text('site') })),
      };
    case 'sibling-notice':
      return { op, siblings: fields.list('siblings', roleProbesMax, readReachable) };
    case 'seal':
      return {
        op,
        operationId: fields.text('operationId'),
        epoch: readEpoch(fields),
        target: fields.object('target', readSite),
        archiveName: fields.textOrNull('archiveName'),
        ...readPromise(fields),
        ...(fields.has('promisedBy') && { promisedBy: fields.text('promisedBy') }),
        ...readGroup(fields),
      };
    case 'grant':
      return {
        op,
        operationId: fields.text('operationId'),
        target: fields.object('target', readSite),
        ...readGroup(fields),
      };
    case 'confirm':
      return { op, operationId: fields.text('operationId') };
    case 'cancel':
      return { op, operationId: fields.text('operationId'), epoch: readEpoch(fields) };
    case 'unseal':
      return { op, operationId: fields.text('operationId'), site: fields.text('site') };
    case 'follow':
      return {
        op,
        operationId: fields.text('operationId'),
        epoch: readEpoch(fields),
        site: fields.text('site'),
        address: fields.text('address'),
        openings: fields.list('openings', roleOpeningsMax, readOpening),
      };
    case 'fence-notice':
      return {
        op,
        epoch: readEpoch(fields),
        oldEpoch: roleEpoch(fields.whole('oldEpoch')),
        site: fields.text('site'),
        address: fields.textOrNull('address'),
        openings: fields.list('openings', roleOpeningsMax, readOpening),
        passed: fields.list('passed', roleSitesMax, each => ({ site: each.text('site') })),
      };
    case 'report-suffix':
      return {
        op,
        epoch: readEpoch(fields),
        ownEpoch: roleEpoch(fields.whole('ownEpoch')),
        site: fields.text('site'),
        suffix: fields.object('suffix', readSuffix),
      };
  }
}

function readReply(kind: ControlReply['kind'], fields: JsonFields): ControlReply {
  switch (kind) {
    case 'description':
      return { kind, description: fields.object('description', readDescription) };
    case 'vouched':
      return {
        kind,
        description: fields.object('description', readDescription),
        silent: fields.list('silent', roleProbesMax, readSilentSite),
      };
    case 'told':
      return { kind, untold: fields.list('untold', roleProbesMax, readReachable) };
    case 'sealed':
      return { kind, seal: fields.object('seal', readSealRecord) };
    case 'writable':
      return { kind, epoch: readEpoch(fields) };
    case 'fenced':
      return {
        kind,
        ownEpoch: roleEpoch(fields.whole('ownEpoch')),
        suffix: fields.objectOrNull('suffix', readSuffix),
      };
    case 'superseded':
      return {
        kind,
        epoch: readEpoch(fields),
        site: fields.text('site'),
        address: fields.textOrNull('address'),
        openings: fields.list('openings', roleOpeningsMax, readOpening),
      };
    case 'cancelled':
    case 'following':
    case 'noted':
      return { kind };
  }
}

const readEpoch = (fields: JsonFields): RoleEpoch => roleEpoch(fields.whole('epoch'));

const readGroup = (fields: JsonFields): { group?: string } =>
  fields.has('group') ? { group: fields.text('group') } : {};

const readPromise = (fields: JsonFields): { promisedIn?: string } =>
  fields.has('promisedIn') ? { promisedIn: fields.text('promisedIn') } : {};

const readSite = (fields: JsonFields): SiteAddress => ({
  site: fields.text('site'),
  address: fields.textOrNull('address'),
});

const readReachable = (fields: JsonFields): Pick<SilentSite, 'site' | 'address'> => ({
  site: fields.text('site'),
  address: fields.text('address'),
});

const readSilentSite = (fields: JsonFields): SilentSite => ({
  ...readReachable(fields),
  knownTo: fields.text('knownTo'),
  problem: fields.objectOrNull('problem', each => ({
    code: each.text('code'),
    message: each.text('message'),
  })),
});

const readPosition = (fields: JsonFields): LogPosition => ({
  lsn: lsn(fields.whole('lsn')),
  scn: scn(fields.whole('scn')),
  checksum: fields.whole('checksum'),
});

const readSuffix = (fields: JsonFields): LogSuffix => ({
  transactions: fields.whole('transactions'),
  end: fields.object('end', readPosition),
});

/** Reads a seal. An archive chain stores it in the same form. */
const readSealRecord = (fields: JsonFields): SealRecord => ({
  operationId: fields.text('operationId'),
  epoch: readEpoch(fields),
  site: fields.text('site'),
  position: fields.object('position', readPosition),
  arbiter: fields.oneOf('arbiter', ['network', 'archive']),
  archiveName: fields.textOrNull('archiveName'),
  target: fields.objectOrNull('target', readSite),
  ...readPromise(fields),
});

const readDescription = (fields: JsonFields): SiteDescription => ({
  incarnation: fields.text('incarnation'),
  site: fields.text('site'),
  role: fields.oneOf('role', roles),
  switchoverStatus: fields.oneOf('switchoverStatus', statuses),
  epoch: readEpoch(fields),
  end: fields.object('end', readPosition),
  sealed: fields.objectOrNull('sealed', readSealRecord),
  openings: fields.list('openings', roleOpeningsMax, readOpening),
  opened: fields.objectOrNull('opened', each => ({ epoch: readEpoch(each) })),
  fencedBy: fields.objectOrNull('fencedBy', each => ({ epoch: readEpoch(each) })),
  undoing: fields.textOrNull('undoing'),
  primary: fields.objectOrNull('primary', each => ({ epoch: readEpoch(each), ...readSite(each) })),
});

const readOpening = (fields: JsonFields): EpochStart => ({
  epoch: readEpoch(fields),
  site: fields.text('site'),
  cut: fields.object('cut', readPosition),
});
