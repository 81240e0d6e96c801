/** Generates the OpenAPI 3.1 document from the operations table, and adds the routes that carry files. */
import { z } from 'zod';
import { uploadChunkBytesMax } from '../base/limits.ts';
import { exportRequest, newUpload } from './file-requests.ts';
import { operations } from './operations.ts';

const schemaRef = (name: string): object => ({ $ref: `#/components/schemas/${name}` });
const responseRef = (name: string): object => ({ $ref: `#/components/responses/${name}` });

const line = (kind: string, description: string, fields: Readonly<Record<string, object>>): object => ({
  type: 'object',
  description,
  required: ['kind', ...Object.keys(fields)],
  properties: { kind: { const: kind }, ...fields },
});

const refusal = (description: string): object => ({
  description,
  content: { 'application/json': { schema: schemaRef('ErrorLine') } },
});

const text = { type: 'string' };

const components = {
  securitySchemes: {
    token: {
      type: 'http',
      scheme: 'bearer',
      description:
        'A token from `obstandby token create`, or `http.token`. The scope `operate` includes `read` and `sign-up`.',
    },
  },
  schemas: {
    ProgressLine: line('progress', 'A step of a long operation.', { report: { type: 'object' } }),
    AliveLine: line('alive', 'Keeps the connection open.', {}),
    ResultLine: line('result', 'The operation succeeded.', {
      value: { description: 'The result, or null if the operation has none.' },
    }),
    ErrorLine: line('error', 'The operation failed or was refused.', {
      error: {
        type: 'object',
        required: ['code', 'kind', 'message', 'hint', 'details'],
        properties: { code: text, kind: text, message: text, hint: text, details: { type: 'object' } },
      },
    }),
  },
  responses: {
    Lines: {
      description:
        'The operation started. The body has one JSON object per line, and ends with one result or one error. Without such a line, the outcome is unknown.',
      content: {
        'application/x-ndjson': {
          schema: { oneOf: ['ProgressLine', 'AliveLine', 'ResultLine', 'ErrorLine'].map(schemaRef) },
        },
      },
    },
    Refused: refusal(
      'Nothing was done. 400: invalid body or arguments. 401: no valid token. 403: the token has too narrow a scope. 413: the body is too large.',
    ),
  },
};

function jsonBody(input: z.ZodType): object {
  const { $schema: _dialect, ...schema } = z.toJSONSchema(input, { io: 'input' });
  return { required: schema.required !== undefined, content: { 'application/json': { schema } } };
}

const fileRoute = (
  operationId: string,
  summary: string,
  requestBody: object,
  description: string,
  type = 'application/json',
): object => ({
  operationId,
  summary,
  security: [{ token: ['operate'] }],
  requestBody,
  responses: { 200: { description, content: { [type]: {} } }, '4XX': responseRef('Refused') },
});

const filePaths = (): object => ({
  '/api/v1/files/uploads': {
    post: fileRoute(
      'files-upload',
      'Start the upload of a SQLite database to this server.',
      jsonBody(newUpload),
      'The `upload` for `tenant-adopt`.',
    ),
  },
  '/api/v1/files/uploads/{id}/{offset}': {
    parameters: [
      { name: 'id', in: 'path', required: true, schema: text },
      { name: 'offset', in: 'path', required: true, schema: { type: 'integer', minimum: 0 } },
    ],
    put: fileRoute(
      'files-upload-chunk',
      `Append the next chunk of an upload, of up to ${uploadChunkBytesMax} bytes.`,
      { required: true, content: { 'application/octet-stream': {} } },
      'An empty object.',
    ),
  },
  '/api/v1/files/export': {
    post: fileRoute(
      'files-export',
      "Download a tenant from this server's replica, or from its archive.",
      jsonBody(exportRequest),
      'The database file, without users, tokens and the remains of deleted rows. With `raw`, all its pages.',
      'application/vnd.sqlite3',
    ),
  },
});

function pathOf(
  name: string,
  { summary, input, changes }: { summary: string; input: z.ZodType; changes: boolean },
): object {
  return {
    post: {
      operationId: name,
      summary,
      security: [{ token: [changes ? 'operate' : 'read'] }],
      requestBody: jsonBody(input),
      responses: { 200: responseRef('Lines'), '4XX': responseRef('Refused') },
    },
  };
}

export const openApiDocument = (): object => ({
  openapi: '3.1.0',
  info: { title: 'obstandby', version: '1', description: 'The administrative API of an obstandby server.' },
  paths: {
    ...Object.fromEntries(
      Object.entries(operations).map(([name, row]) => [`/api/v1/${name}`, pathOf(name, row)]),
    ),
    ...filePaths(),
  },
  components,
});
