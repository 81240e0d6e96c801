/** The rows of the operations table that manage invitations. */
import { z } from 'zod';
import { operation } from '../operation-row.ts';
import { invitationInputs } from './invitation-types.ts';

export const invitationOperations = {
  'invitation-create': operation({
    summary:
      'Create an invitation for a standby site, a read-only site, a server, a proxy, an observer or a tenant, and return its text once.',
    input: invitationInputs.create,
    changes: true,
    method: 'invite',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'site-rotate-key': operation({
    summary: 'Replace the TLS key by which invited sites and proxies know this site.',
    input: z.strictObject({}),
    changes: true,
    method: 'rotateKey',
    parameters: () => [],
    route: { runsAt: 'root', arity: 0, repeatable: false },
  }),
  'invitation-list': operation({
    summary: 'List the invitations, without their secrets.',
    input: z.strictObject({}),
    changes: false,
    method: 'invitations',
    parameters: () => [],
    route: { runsAt: 'root', arity: 0, repeatable: true },
  }),
  'invitation-revoke': operation({
    summary: 'Revoke an invitation. What has already joined with it stays.',
    input: invitationInputs.revoke,
    changes: true,
    method: 'revokeInvitation',
    parameters: ({ id }) => [id],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
};
