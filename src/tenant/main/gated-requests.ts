/** Sends a session's requests to its worker. Responses pass the commit pipeline (`pending-answer.ts`). */
import type { StatementLimit } from '../isolation/statement-limit.ts';
import { type AnswerHost, PendingAnswer, UndoneAnswer } from './pending-answer.ts';
import type { OperationName, WorkerOperations } from '../worker-messages.ts';

export interface RequestHost extends AnswerHost {
  refuseAll(): void;
}

/** `claim`: the term that must still be current when the response leaves. */
export function ask<Name extends OperationName>(
  host: RequestHost,
  kind: Name,
  request: WorkerOperations[Name]['request'],
  claim: number | undefined,
  limit?: StatementLimit,
): Promise<WorkerOperations[Name]['answer']> {
  return new Promise((resolve, reject) =>
    host.channel.send(kind, request, new PendingAnswer(host, kind, claim, { resolve, reject }, limit)),
  );
}

/** Like `ask`, for a read-only request. It runs again if it saw commits that were undone. */
export async function askAgain<Name extends OperationName>(
  host: RequestHost,
  kind: Name,
  request: WorkerOperations[Name]['request'],
  claim: number | undefined,
  limit?: StatementLimit,
): Promise<WorkerOperations[Name]['answer']> {
  for (;;) {
    try {
      return await ask(host, kind, request, claim, limit);
    } catch (error) {
      // An undo ends the read transactions that it concerns, so a `begin` can be repeated too.
      if (!(error instanceof UndoneAnswer)) throw error;
    }
    host.refuseAll();
  }
}
