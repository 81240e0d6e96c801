/** A worker's end of its link to the server (`main/worker-link.ts`). */
import { readSync, writeSync } from 'node:fs';
import { Socket, type SocketConstructorOpts } from 'node:net';
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { WorkCounter } from '../../platform/memory-cap.ts';
import { encodeFrame, FrameReader } from '../frames.ts';
import { WorkerSignals } from '../isolation/worker-signals.ts';
import { excuseParent } from '../pages/recovery-guard.ts';
import { holdWorkerLock } from '../worker-lock.ts';
import { workerDescriptors, type WorkerStart } from '../worker-start.ts';
import { endProcessWithThread, endServerWithThread } from './process-end.ts';

export interface ServerLink {
  readonly signals: WorkerSignals;
  send(message: unknown): void;
  /** Takes the messages that have arrived, without the event loop. */
  poll(): unknown[];
}

type Listener = (message: unknown) => void;

export function linkToServer(start: WorkerStart, listener: Listener): ServerLink {
  if (start.kind === 'thread') {
    endServerWithThread();
    return linkByPort(start.port, new WorkerSignals(start.signals), listener);
  }
  endProcessWithThread();
  if (start.lockPath !== undefined) holdWorkerLock(start.lockPath);
  excuseParent();
  const work = new WorkCounter(start.work);
  return linkBySockets(message => {
    work.begin();
    listener(message);
    work.end();
  });
}

function linkByPort(port: MessagePort, signals: WorkerSignals, listener: Listener): ServerLink {
  const reader = new FrameReader();
  const decode = (frame: ArrayBuffer): unknown => reader.read(Buffer.from(frame))[0];
  port.on('message', (frame: ArrayBuffer) => listener(decode(frame)));
  return {
    signals,
    send(message) {
      const { buffer } = new Uint8Array(encodeFrame(message));
      port.postMessage(buffer, [buffer]);
    },
    poll() {
      const next = receiveMessageOnPort(port);
      return next === undefined ? [] : [decode(next.message as ArrayBuffer)];
    },
  };
}

/** Replies have a socket of their own, which blocks: they must leave while a statement keeps the thread. */
function linkBySockets(listener: Listener): ServerLink {
  const { requests, replies, signals } = workerDescriptors;
  const reader = new FrameReader();
  const buffer = Buffer.allocUnsafeSlow(262_144);
  const arrived: unknown[] = [];
  const callback = (bytes: number): boolean => {
    reader.read(buffer.subarray(0, bytes), arrived);
    while (arrived.length > 0) listener(arrived.shift());
    return true;
  };
  const options = { fd: requests, readable: true, writable: false, onread: { buffer, callback } };
  new Socket(options as SocketConstructorOpts).resume();
  return {
    signals: new WorkerSignals(signals),
    send(message) {
      const frame = encodeFrame(message);
      for (let at = 0; at < frame.length;) at += writeSync(replies, frame, at);
    },
    poll() {
      try {
        reader.read(buffer.subarray(0, readSync(requests, buffer)), arrived);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      }
      return arrived.splice(0);
    },
  };
}
