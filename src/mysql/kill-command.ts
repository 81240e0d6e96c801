/** Builds the COM_QUERY payloads of KILL, which also stand in for COM_PROCESS_KILL. */
import { ByteReader } from './byte-reader.ts';
import { command } from './wire-constants.ts';

export const killQuery = (connectionId: number, isQuery: boolean): Buffer =>
  Buffer.concat([Buffer.of(command.query), Buffer.from(`KILL ${isQuery ? 'QUERY ' : ''}${connectionId}`)]);

/** `payload`: a COM_PROCESS_KILL. Throws OBS_SQL_MALFORMED_PACKET. */
export const killQueryOf = (payload: Buffer): Buffer =>
  killQuery(new ByteReader(payload, 1).u32('connection id'), false);
