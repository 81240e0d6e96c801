/**
 * The SQL that the client library adds to a server's dialects. Clients and servers of different versions
 * exchange it. A server that does not know a clause reports a syntax error, so it never runs a write without
 * recording its request id.
 */

/** Ends a prepared write or COMMIT. The last parameter is `slot.nonce.sequence`. */
export const requestIdClause = '\nREQUEST ID ?';

/** Ends a prepared read that a replica may serve. The last parameter is `maxLagMs.minScn`. */
export const readBoundClause = '\nREAD BOUND ?';

export type ProcedureName =
  | 'routing_status'
  | 'require_primary'
  | 'current_scn'
  | 'allocate_request_slot'
  | 'resolve_request'
  | 'define_family'
  | 'list_families';

export const procedureCall = (name: ProcedureName, parameters = 0): string =>
  `CALL obstandby.${name}(${Array.from({ length: parameters }, () => '?').join(', ')})`;

/** The row of `resolve_request`. */
export interface Resolution {
  readonly outcome: 'committed' | 'not committed' | 'expired';
  readonly affectedRows: number;
  readonly insertId: number | string;
}
