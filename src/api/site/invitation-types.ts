/** Inputs and results of the operations on invitations. */
import { z } from 'zod';

export const invitationKinds = ['site', 'reader', 'server', 'proxy', 'observer', 'tenant'] as const;
type InvitationKind = (typeof invitationKinds)[number];

export const invitationInputs = {
  create: z.strictObject({
    kind: z.enum(invitationKinds),
    /** The name of the site, proxy, observer or tenant, or the zone of the server. */
    invitee: z.string().regex(/^\w[\w.-]{0,63}$/, 'must be 1 to 64 letters, digits, "_", "." or "-"'),
    validMs: z.int().min(1).max(604_800_000, 'must be at most 7 days').default(3_600_000),
    /** For a site: once it has joined, the pair gets maximum availability and automatic failover. */
    autoFailover: z.boolean().optional(),
    /** For a site: it takes the place of the lost site of that name, with its protection and failover. */
    replace: z.boolean().optional(),
  }),
  revoke: z.strictObject({
    id: z.string().regex(/^[0-9a-f]{16}$/, 'must be an id from obstandby invite list'),
  }),
};

export type InvitationRequest = z.output<typeof invitationInputs.create>;

export interface InvitationInfo {
  readonly id: string;
  readonly kind: InvitationKind;
  readonly invitee: string;
  /** Microseconds since 1970. */
  readonly expireTime: number;
  readonly state: 'open' | 'used' | 'expired';
}

interface CreatedInvitation extends InvitationInfo {
  /** The text to hand over. It is not stored and cannot be shown again. */
  readonly invitation: string;
  readonly warnings: readonly string[];
  /** With `autoFailover`: the observer's address, or the location of the archive that stands in for one. */
  readonly observer?: string;
}

export interface InvitationOperations {
  invite(request: InvitationRequest): Promise<CreatedInvitation>;
  invitations(): Promise<readonly InvitationInfo[]>;
  revokeInvitation(id: string): Promise<void>;
}
