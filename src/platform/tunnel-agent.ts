/** An HTTPS agent for connections through a web proxy. */
import { Agent as HttpsAgent } from 'node:https';

/** Node leaves the connection open when a proxy refuses a tunnel, and handles none of its later errors. */
export class TunnelAgent extends HttpsAgent {
  override createConnection(
    ...[options, done]: Parameters<HttpsAgent['createConnection']>
  ): ReturnType<HttpsAgent['createConnection']> {
    return super.createConnection(options, (error, socket) => {
      if (error) socket.destroy();
      done?.(error, socket);
    });
  }
}
