/** The HTTP routes that upload and export database files. They need the scope `operate`. */
import { finished, type Readable } from 'node:stream';
import { errorCodes, type FastifyInstance, type FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Caller } from '../api/cluster/event-types.ts';
import { exportRequest, newUpload } from '../api/file-requests.ts';
import { encodeWarning, warningHeader } from '../api/warning-header.ts';
import { BufferPool, freeBuffer } from '../base/buffer-pool.ts';
import { ObError } from '../base/errors.ts';
import { uploadChunkBytesMax } from '../base/limits.ts';
import { type Scn, scn } from '../base/scalars.ts';
import type { ExportedFile } from '../replica/transfer/export.ts';
import type { Staging } from '../replica/transfer/staging.ts';
import type { HttpAccess } from './http-access.ts';
import { parse } from './http-checks.ts';

export interface Transfers {
  readonly staging: Staging;
  /** A raw export has all pages, with the remains of deleted rows and the password hashes. */
  openExport(tenant: string, until: Scn | null, caller: Caller, isRaw: boolean): Promise<ExportedFile>;
}

const chunkPlace = z.object({ id: z.string(), offset: z.coerce.number().int().min(0) });

const chunkBuffers = new BufferPool(uploadChunkBytesMax);

/** Collects a body in a pooled buffer. Fastify's parser would leave twice its size as garbage. */
function readChunk(_request: FastifyRequest, body: Readable): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const buffer = chunkBuffers.take();
    let length = 0;
    body.on('data', (part: Buffer) => {
      length += part.length;
      if (length > buffer.length) reject(new errorCodes.FST_ERR_CTP_BODY_TOO_LARGE());
      else buffer.set(part, length - part.length);
      freeBuffer(part);
    });
    finished(body, error => {
      if (error) reject(new ObError('OBS_ADOPT_UPLOAD', { why: 'the connection was lost' }, error));
      else resolve(buffer.subarray(0, length));
    });
  });
}

export function addTransferRoutes(
  app: FastifyInstance,
  access: HttpAccess,
  transfers: () => Transfers,
): void {
  // Checks access before the body is read.
  const onRequest = async (request: FastifyRequest): Promise<void> => {
    access.check(request, 'token', 'operate');
  };
  app.post('/api/v1/files/uploads', { onRequest }, request =>
    transfers().staging.beginUpload(parse(newUpload, request.body).bytes),
  );
  // In a scope of its own, so that no other route has this parser.
  void app.register(async scope => {
    scope.addContentTypeParser('application/octet-stream', readChunk);
    scope.put('/api/v1/files/uploads/:id/:offset', { onRequest }, async request => {
      const { id, offset } = parse(chunkPlace, request.params);
      const chunk = parse(z.instanceof(Uint8Array), request.body);
      await transfers().staging.append(id, offset, chunk);
      chunkBuffers.give(chunk);
      return {};
    });
  });
  app.post('/api/v1/files/export', { onRequest }, async (request, reply) => {
    const { name, untilScn, raw } = parse(exportRequest, request.body);
    const caller = {
      via: 'token',
      name: access.check(request, 'token').token.name,
      from: request.ip,
    } as const;
    const { file, warning } = await transfers().openExport(
      name,
      untilScn === undefined ? null : scn(untilScn),
      caller,
      raw === true,
    );
    const { size } = await file.stat();
    if (warning !== null) void reply.header(warningHeader, encodeWarning(warning));
    return reply.type('application/vnd.sqlite3').header('content-length', size).send(file.createReadStream());
  });
}
