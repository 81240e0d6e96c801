/** One request to a config server: for routes, or for a sign-up that a proxy passes on. */
import type { IncomingMessage } from 'node:http';
import { z } from 'zod';
import { isObError, ObError, reviveError } from '../base/errors.ts';
import { signUpPath } from '../base/sign-up-path.ts';
import { isUnsent } from './api-client.ts';
import { sendRequest } from './http-request.ts';

const responseBytesMax = 4_194_304;
const refusalSchema = z.object({
  error: z.object({
    // A gateway's own JSON may have an `error` too.
    code: z.string().startsWith('OBS_'),
    message: z.string(),
    details: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()])).default({}),
  }),
});

export interface ConfigServerRequest {
  readonly url: string;
  readonly path: string;
  readonly token: string | null;
  readonly body: object;
  readonly signal: AbortSignal;
}

function post({ url, path, token, body, signal }: ConfigServerRequest): Promise<IncomingMessage> {
  const headers = {
    'content-type': 'application/json',
    ...(token === null ? {} : { authorization: `Bearer ${token}` }),
  };
  return sendRequest(url + path, { method: 'POST', headers, body: JSON.stringify(body), signal });
}

async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes > responseBytesMax) throw new ObError('OBS_API_ANSWER_TOO_LONG', { bytes: responseBytesMax });
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

const signedUpSchema = z.union([z.object({ kind: z.literal('result'), value: z.unknown() }), refusalSchema]);

/**
 * Throws the server's error, OBS_API_UNREACHABLE if nothing was sent, or OBS_API_OUTCOME_UNKNOWN. The errors
 * go to an application, so they omit the server's address.
 */
export async function askForSignUp(request: Omit<ConfigServerRequest, 'path'>): Promise<unknown> {
  let last: z.output<typeof signedUpSchema>;
  try {
    const lines = (await textOf(await post({ ...request, path: signUpPath }))).trimEnd();
    last = signedUpSchema.parse(JSON.parse(lines.slice(lines.lastIndexOf('\n') + 1)));
  } catch (error) {
    const failure = error as NodeJS.ErrnoException;
    if (!isUnsent(failure)) {
      const nextStep = 'The tenant may exist or appear later. Repeat the call with the same secret.';
      throw new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: 'tenant-sign-up', nextStep }, error);
    }
    const why = failure.code ?? failure.message;
    const nextStep = 'No tenant was created. Try again. If that site is lost, fail over first.';
    throw new ObError('OBS_API_UNREACHABLE', { url: "the template's site", why, nextStep }, error);
  }
  if (!('error' in last)) return last.value;
  throw reviveError(last.error);
}

/** Throws the server's error, or OBS_API_UNREACHABLE. */
export async function askConfigServer<Shape extends z.ZodType>(
  request: ConfigServerRequest,
  shape: Shape,
): Promise<z.output<Shape>> {
  const { url, signal } = request;
  try {
    const response = await post(request);
    const json: unknown = JSON.parse(await textOf(response));
    if (response.statusCode === 200) return shape.parse(json);
    throw reviveError(refusalSchema.parse(json).error);
  } catch (error) {
    if (isObError(error)) throw error;
    const { code, name, message } = (signal.aborted ? signal.reason : error) as Error & { code?: unknown };
    const isMalformed = error instanceof SyntaxError || error instanceof z.ZodError;
    const why = isMalformed
      ? 'the response is not from a config server'
      : typeof code === 'string'
        ? code
        : name === 'Error'
          ? message
          : name;
    throw new ObError('OBS_API_UNREACHABLE', { url, why }, error);
  }
}
