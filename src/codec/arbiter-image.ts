/**
 * The durable state of a log stream's arbiter: the highest proposal it has promised, and the newest record it
 * has accepted (membership, which members count, and the access mode). It need not store which node has its
 * vote or lease: it rejects a proposal that was promised before a restart, and stays silent until earlier
 * leases have expired. For that it stores their longest duration.
 *
 * Encoded as unframed JSON, because the journal has checksums. Decoding is strict: malformed input is a
 * problem, never a default.
 */
import { assert } from '../base/assert.ts';
import { leaseMsMax } from '../base/limits.ts';
import type { ConfigVersion, LogPosition } from '../base/log-access.ts';
import { type Lsn, lsn, type NodeId, type ProposalId, proposalId } from '../base/scalars.ts';
import {
  type ConfigRecord,
  Malformed,
  need,
  reviveNode,
  reviveObject,
  revivePosition,
  reviveRecord,
  reviveVersion,
  reviveWhole,
} from './config-record.ts';
import { arbiterImageBytesMax } from './limits.ts';
import type { Problem } from './untrusted-input.ts';

export interface ArbiterImage {
  /** The voting node. Its id is created with its data directory, so a wiped node gets a new one. */
  readonly self: NodeId;
  readonly promised: ProposalId;
  /** The longest lease that it granted and that may still be valid; 0 if it never granted one. */
  readonly leaseMs: number;
  /** The accepted record; null if it never accepted one. */
  readonly config: ConfigRecord | null;
  /** The log that the record requires; null without a record, or if the record predates this field. */
  readonly basis: RecordBasis | null;
}

/** The log that a replica must have to accept a record, as stated by the record's leader. */
interface RecordBasis {
  /** The end of the leader's log at the start of its term. */
  readonly start: LogPosition;
  /** The log must match that leader's up to this LSN. */
  readonly barrier: Lsn;
  /**
   * The first in the run of accepted records, up to this one, that have the same voters and degraded
   * replicas. The run may skip records only if there are at most two members.
   */
  readonly since: ConfigVersion;
}

export const newArbiterImage = (self: NodeId): ArbiterImage => ({
  self,
  promised: proposalId(0),
  leaseMs: 0,
  config: null,
  basis: null,
});

export function encodeArbiterImage(image: ArbiterImage): Uint8Array {
  const bytes = Buffer.from(JSON.stringify(image), 'utf8');
  assert(bytes.length <= arbiterImageBytesMax, 'the image of an arbiter keeps to its size limit');
  return bytes;
}

export function decodeArbiterImage(bytes: Uint8Array): ArbiterImage | Problem {
  try {
    need(bytes.length <= arbiterImageBytesMax, 'it exceeds the size limit');
    const raw = reviveObject(JSON.parse(utf8.decode(bytes)));
    const config = raw['config'] === null ? null : reviveRecord(raw['config']);
    return {
      self: reviveNode(raw['self']),
      promised: proposalId(reviveWhole(raw['promised'])),
      // A stored journal may lack this field.
      leaseMs: raw['leaseMs'] === undefined ? leaseMsMax : reviveWhole(raw['leaseMs']),
      config,
      // A stored journal may lack this field.
      basis: config === null || (raw['basis'] ?? null) === null ? null : reviveBasis(raw['basis'], config),
    };
  } catch (error) {
    if (error instanceof Malformed || error instanceof SyntaxError)
      return { kind: 'problem', what: `the arbiter state is malformed: ${error.message}` };
    throw error;
  }
}

function reviveBasis(value: unknown, { version }: ConfigRecord): RecordBasis {
  const raw = reviveObject(value);
  return {
    start: revivePosition(raw['start']),
    barrier: lsn(reviveWhole(raw['barrier'])),
    // A stored journal may lack this field, so the preceding records are unknown.
    since: raw['since'] === undefined ? version : reviveVersion(raw['since']),
  };
}

const utf8 = new TextDecoder('utf-8');
