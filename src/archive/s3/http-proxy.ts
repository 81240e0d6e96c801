/** Sends a bucket's requests through the HTTP proxy that HTTPS_PROXY or HTTP_PROXY names. */
import { Agent as HttpAgent } from 'node:http';
import type { Agent as HttpsAgent } from 'node:https';
import { isIP, isIPv4 } from 'node:net';
import { ObError } from '../../base/errors.ts';
import { TunnelAgent } from '../../platform/tunnel-agent.ts';

type Variables = Readonly<Record<string, string | undefined>>;

export interface ProxyAgents {
  readonly httpAgent: HttpAgent;
  readonly httpsAgent: HttpsAgent;
}

/** The SDK's own agents have the same limit. */
const socketsMax = 50;

/**
 * Returns undefined if no proxy is set. `connectMs` limits the wait for a tunnel, which an aborted request
 * does not end. A null `endpoint` is AWS's. Throws OBS_ARCHIVE_PROXY_INVALID.
 */
export function proxyAgents(
  variables: Variables,
  connectMs: number,
  endpoint: string | null,
): ProxyAgents | undefined {
  const [plain, secure] = [proxyUrl(variables, 'HTTP_PROXY'), proxyUrl(variables, 'HTTPS_PROXY')];
  if (plain === undefined && secure === undefined) return undefined;
  const exceptions = (valueOf(variables, 'NO_PROXY') ?? '')
    .split(/[\s,]+/)
    .flatMap(exception => inNodeSyntax(exception, portOf(endpoint)));
  const proxyEnv = { HTTP_PROXY: plain, HTTPS_PROXY: secure, NO_PROXY: exceptions.join(',') };
  const options = { proxyEnv, keepAlive: true, maxSockets: socketsMax, timeout: connectMs };
  // The SDK also accepts options for agents of its own, but would then send large uploads without them.
  return { httpAgent: new HttpAgent(options), httpsAgent: new TunnelAgent(options) };
}

/** As in curl, the name in lower case takes precedence. */
const valueOf = (variables: Variables, name: string): string | undefined =>
  variables[name.toLowerCase()]?.trim() || variables[name]?.trim() || undefined;

function proxyUrl(variables: Variables, name: string): string | undefined {
  const value = valueOf(variables, name);
  if (value === undefined) return undefined;
  // A URL's host would end at the backslash of the login `DOMAIN\user`.
  const url = URL.parse((value.includes('://') ? value : `http://${value}`).replaceAll('\\', '%5C'));
  // Node's error would show the value, which may contain a password.
  if (
    url === null ||
    `${url.pathname}${url.search}${url.hash}`.includes('@') ||
    /%(?![\da-f]{2})/i.test(url.href)
  )
    throw new ObError('OBS_ARCHIVE_PROXY_INVALID', { variable: name });
  // Node ignores other kinds of proxy, such as SOCKS.
  return url.href;
}

function portOf(endpoint: string | null): string {
  if (endpoint === null) return '443';
  const { port, protocol } = new URL(endpoint);
  return port || (protocol === 'http:' ? '80' : '443');
}

/**
 * Other programs match the subdomains of a name, also with a port, CIDR blocks and `[::1]`. Node needs
 * `.name` without a port, `first-last` and `::1`.
 */
function inNodeSyntax(exception: string, storePort: string): string[] {
  const [, address = '', bits] = /^(.*)\/(\d|[12]\d|3[0-2])$/.exec(exception) ?? [];
  if (isIPv4(address)) return [addressRange(address, Number(bits))];
  const [, name, port = storePort] = /^\.?(\w[\w.-]*)(?::(\d+))?$/.exec(exception) ?? [];
  if (name !== undefined && isIP(name) === 0 && port === storePort) return [name, `.${name}`];
  return [exception.replaceAll(/[[\]]/g, '')];
}

function addressRange(address: string, bits: number): string {
  const octets = address.split('.').map((octet, index) => {
    const hostMask = 0xff >> Math.min(8, Math.max(0, bits - index * 8));
    return { first: Number(octet) & ~hostMask, last: Number(octet) | hostMask };
  });
  return `${octets.map(({ first }) => first).join('.')}-${octets.map(({ last }) => last).join('.')}`;
}
