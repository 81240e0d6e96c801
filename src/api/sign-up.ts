/** The operation that creates a tenant from a template, and the calls between servers that carry it out. */
import { z } from 'zod';
import { type Scn, scn } from '../base/scalars.ts';
import { operation } from './operation-row.ts';
import type { Progress } from './tenant-types.ts';

export interface SignUpRequest {
  readonly name: string;
  readonly template: string;
  /** Chosen at random by the caller. It identifies a repeated call, and the token is derived from it. */
  readonly secret: string;
  /** Without it, root gets a password that nobody knows. */
  readonly rootPassword?: string | undefined;
  /** Makes a branch: a copy of the template as it was then, from its archive. */
  readonly untilScn?: Scn | undefined;
}

export interface SignUpOperations {
  signUp(
    request: SignUpRequest,
    progress?: Progress,
  ): Promise<{ readonly tenant: string; readonly token: string }>;
}

/** The only credentials of a tenant that is made from a template. */
interface FirstCredentials {
  readonly rootPassword: string;
  readonly tokenName: string;
  readonly tokenSecret: string;
}

export interface TemplateCopy {
  readonly name: string;
  readonly template: string;
  /** Marks the tenant's incarnation. */
  readonly origin: string;
  readonly credentials: FirstCredentials;
  readonly untilScn?: Scn | undefined;
}

interface StagedCopy {
  readonly id: string;
  readonly node: string;
}

/** A branch has calls of its own, so that a server which cannot make one does not copy the present. */
export interface SignUpCalls {
  /** Does nothing if the tenant exists and has this origin. */
  createFromTemplate(copy: TemplateCopy, progress?: Progress): Promise<void>;
  /** Makes an upload at the template's leader: a copy of its database, with these credentials. */
  stageTemplate(template: string, credentials: FirstCredentials): Promise<StagedCopy>;
  createBranch(copy: TemplateCopy, progress?: Progress): Promise<void>;
  stageBranch(
    template: string,
    credentials: FirstCredentials,
    untilScn: Scn,
    progress?: Progress,
  ): Promise<StagedCopy>;
}

export type TemplateStager = Pick<SignUpCalls, 'stageTemplate' | 'stageBranch'>;

const name = z.string().min(1).max(64);

export const signUpOperations = {
  'tenant-sign-up': operation({
    summary:
      'Create a tenant as a copy of a template, without its credentials, and return a token for it. A call with the same secret returns the same token. With `untilScn`, the copy is of that time.',
    input: z.strictObject({
      name,
      template: name,
      secret: z.string().min(22, 'must have at least 22 random characters, such as a UUID').max(256),
      rootPassword: z.string().min(1).max(256).optional(),
      untilScn: z.int().min(0).optional(),
    }),
    changes: true,
    method: 'signUp',
    parameters: ({ untilScn, ...rest }) => [
      untilScn === undefined ? rest : { ...rest, untilScn: scn(untilScn) },
    ],
    route: { runsAt: 'here' },
  }),
};
