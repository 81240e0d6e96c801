/**
 * Starts a worker and carries its messages. Tenants' workers are child processes, so that a statement can
 * end nothing else. The sys tenant's is a thread of the server, which could not continue without it.
 */
import type { ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { MessageChannel } from 'node:worker_threads';
import { nodeClock } from '../../platform/clock.ts';
import { memoryCapSignal } from '../../platform/memory-cap.ts';
import { spawnProcess } from '../../platform/process.ts';
import { onChunk } from '../../platform/socket-reading.ts';
import { startThread } from '../../platform/thread.ts';
import { encodeFrame, FrameReader } from '../frames.ts';
import { failedStartMs } from '../isolation/limits.ts';
import { WorkerSignals } from '../isolation/worker-signals.ts';
import {
  type ProcessLoss,
  unlimitedHeap,
  workerDescriptors,
  type WorkerEnd,
  type WorkerStart,
} from '../worker-start.ts';
import { lossBySignal } from './worker-loss.ts';

export interface WorkerLink {
  readonly signals: WorkerSignals;
  /** Undefined for a thread, and for a process that could not start. */
  readonly pid: number | undefined;
  send(message: unknown): void;
  stop(): void;
}

interface LinkEvents {
  readonly onMessage: (message: unknown) => void;
  /** Called once, when the worker has ended and all its complete messages have been delivered. */
  readonly onEnd: (end: WorkerEnd) => void;
}

export type StartWorker = (events: LinkEvents, lockPath: string | undefined) => WorkerLink;

export const startWorkerThread: StartWorker = ({ onMessage, onEnd }) => {
  const signals = new WorkerSignals();
  // A separate port, because the thread's built-in one looks up the environment for each message.
  const { port1: port, port2: its } = new MessageChannel();
  const workerData: WorkerStart = { kind: 'thread', port: its, signals: signals.descriptor };
  const thread = startThread('../worker/thread', import.meta.url, {
    workerData,
    transferList: [its],
    resourceLimits: unlimitedHeap,
  });
  const reader = new FrameReader();
  let failure: string | undefined;
  port.on('message', (frame: ArrayBuffer) => onMessage(reader.read(Buffer.from(frame))[0]));
  thread.on('error', error => {
    failure = error instanceof Error ? error.message : String(error);
  });
  const onExit = (code: number): void => onEnd({ cause: 'fatal', why: failure ?? `exit code ${code}` });
  thread.on('exit', onExit);
  // The thread has failed, and stands still until the process ends (`worker/process-end.ts`).
  thread.on('message', (why: string) => {
    port.close();
    thread.off('exit', onExit).unref();
    onEnd({ cause: 'fatal', why });
  });
  return {
    signals,
    pid: undefined,
    send(message) {
      const { buffer } = new Uint8Array(encodeFrame(message));
      port.postMessage(buffer, [buffer]);
    },
    stop: () => void thread.terminate(),
  };
};

function endOfProcess(report: string, code: number | null, signal: string | null): WorkerEnd {
  if (report !== '') return JSON.parse(report) as WorkerEnd;
  return signal === null ? { cause: 'fatal', why: `exit code ${code}` } : lossBySignal(signal);
}

/** Undefined unless a process with one job was ended by that job, which would end another one too. */
export function lossOfJob(signal: string | undefined): ProcessLoss | undefined {
  if (signal === memoryCapSignal) return { cause: 'memory', why: 'it took too much memory' };
  const loss = signal === undefined ? undefined : lossBySignal(signal);
  return loss?.cause === 'crash' ? loss : undefined;
}

/** Its end is reported after a pause, so that the attempts to replace it are spaced. */
function unstarted(error: unknown, onEnd: LinkEvents['onEnd']): WorkerLink {
  const why = `its process could not start: ${(error as Error).message}`;
  nodeClock.after(failedStartMs, () => onEnd({ cause: 'killed', why }));
  return { signals: new WorkerSignals(-1), pid: undefined, send() {}, stop() {} };
}

export const startWorkerProcess: StartWorker = ({ onMessage, onEnd }, lockPath) => {
  let signals: WorkerSignals | undefined;
  let child: ChildProcess;
  try {
    signals = new WorkerSignals();
    const parameters = lockPath === undefined ? [] : [lockPath];
    child = spawnProcess('../worker/process', import.meta.url, parameters, [
      'pipe',
      'pipe',
      signals.descriptor,
    ]);
  } catch (error) {
    signals?.close();
    return unstarted(error, onEnd);
  }
  const requests = child.stdio[workerDescriptors.requests] as Socket;
  const replies = child.stdio[workerDescriptors.replies] as Socket;
  const reader = new FrameReader();
  let report = '';
  child.stdout?.setEncoding('utf8').on('data', (text: string) => (report += text));
  // A socket fails only when the process has gone, which is reported below.
  for (const socket of [requests, replies]) socket.on('error', () => {});
  requests.resume();
  onChunk(replies, chunk => {
    for (const message of reader.read(chunk)) onMessage(message);
  });
  // At 'exit', commits could still be in the socket.
  child.on('close', (code, signal) => onEnd(endOfProcess(report, code, signal)));
  return {
    signals,
    pid: child.pid,
    send: message => void requests.write(encodeFrame(message)),
    stop: () => void child.kill('SIGKILL'),
  };
};
