/**
 * The error catalogue: all error codes, merged from one file per area. Tests check that codes are unique,
 * that each has a hint, and that the documented table matches.
 */

import { arbitrationErrors } from './catalogue/arbitration.ts';
import { archiveErrors } from './catalogue/archive.ts';
import { cliErrors } from './catalogue/cli.ts';
import { clientErrors } from './catalogue/client.ts';
import { clusterErrors } from './catalogue/cluster.ts';
import { columnstoreErrors } from './catalogue/columnstore.ts';
import { configErrors } from './catalogue/config.ts';
import { dataErrors } from './catalogue/data.ts';
import { fleetErrors } from './catalogue/fleet.ts';
import { generalErrors } from './catalogue/general.ts';
import { groupErrors } from './catalogue/group.ts';
import { invitationErrors } from './catalogue/invitation.ts';
import { jobErrors } from './catalogue/jobs.ts';
import { libsqlErrors } from './catalogue/libsql.ts';
import { logErrors } from './catalogue/log.ts';
import { moveErrors } from './catalogue/move.ts';
import { peerErrors } from './catalogue/peer.ts';
import { failoverErrors } from './catalogue/failover.ts';
import { protectionErrors } from './catalogue/protection.ts';
import { proxyErrors } from './catalogue/proxy.ts';
import { queryErrors } from './catalogue/query.ts';
import { rejoinErrors } from './catalogue/rejoin.ts';
import { roleErrors } from './catalogue/role.ts';
import { rootErrors } from './catalogue/root.ts';
import { routeErrors } from './catalogue/routes.ts';
import { schemaErrors } from './catalogue/schema.ts';
import { serverErrors } from './catalogue/server.ts';
import { siteErrors } from './catalogue/site.ts';
import { sqlErrors } from './catalogue/sql.ts';
import { sqlValueErrors } from './catalogue/sql-values.ts';
import { standbyErrors } from './catalogue/standby.ts';
import { tenantErrors } from './catalogue/tenant.ts';
import { transferErrors } from './catalogue/transfer.ts';
import { verifyErrors } from './catalogue/verify.ts';
import type { ErrorKind } from './error-kind.ts';

const rows = {
  ...generalErrors,
  ...logErrors,
  ...tenantErrors,
  ...archiveErrors,
  ...jobErrors,
  ...peerErrors,
  ...clusterErrors,
  ...standbyErrors,
  ...verifyErrors,
  ...transferErrors,
  ...dataErrors,
  ...columnstoreErrors,
  ...roleErrors,
  ...protectionErrors,
  ...failoverErrors,
  ...groupErrors,
  ...rejoinErrors,
  ...siteErrors,
  ...invitationErrors,
  ...moveErrors,
  ...sqlErrors,
  ...sqlValueErrors,
  ...schemaErrors,
  ...proxyErrors,
  ...libsqlErrors,
  ...clientErrors,
  ...fleetErrors,
  ...queryErrors,
  ...serverErrors,
  ...rootErrors,
  ...arbitrationErrors,
  ...routeErrors,
  ...configErrors,
  ...cliErrors,
} as const;

export type ErrorCode = keyof typeof rows;

export const catalogue = Object.fromEntries(
  Object.entries(rows).map(([code, row]) => [code, { kind: 'invalid', ...row }]),
) as { readonly [Code in ErrorCode]: (typeof rows)[Code] & { readonly kind: ErrorKind } };
