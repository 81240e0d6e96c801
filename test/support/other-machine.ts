/** Lets a MySQL client on loopback pass for one on another machine, until the test ends. */
import { connect, type Socket } from 'node:net';
import { onTestFinished, vi } from 'vitest';
import { PacketChannel } from '../../src/mysql/packet-channel.ts';

const localAddress = '127.0.0.2';

export function socketFrom(address: string, port: number): Socket {
  const spy = vi.spyOn(PacketChannel.prototype, 'remoteAddress', 'get').mockImplementation(function () {
    const { remoteAddress } = this.ends;
    return remoteAddress === localAddress ? address : remoteAddress;
  });
  onTestFinished(() => spy.mockRestore());
  return connect({ port, host: '127.0.0.1', localAddress });
}
