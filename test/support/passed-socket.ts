/**
 * Passes a socket as Node does between processes: the receiver gets a new socket for the handle, and the
 * sender's is closed.
 */
import { Socket } from 'node:net';

export function passedSocket(socket: Socket): Socket {
  const handle = Object.assign(Reflect.get(socket, '_handle') as object, { reading: false });
  Object.assign(socket, { _handle: null }).destroy();
  return new Socket({ handle } as object);
}
