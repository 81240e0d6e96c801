/**
 * The steps of a machine that accepts an invitation. Each can be repeated: the claim, which makes the
 * invitation this machine's, is on disk before the inviting site sees it.
 */
import { hash } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { stringify } from 'yaml';
import { z } from 'zod';
import { type SiteAccess, siteAccessSchema } from '../../api/proxy/proxy-access.ts';
import { isLocalHost, isWildcardHost, parseAddress } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { pinnedUrl } from '../../client/pinned-url.ts';
import { describeSite } from '../../client/site-description.ts';
import { type Invitation, refusedError } from '../../ops/site/pairing/invitation-text.ts';
import { SiteKeys } from '../../ops/site/pairing/site-keys.ts';
import { nodeDisk } from '../../platform/disk.ts';
import { silentLogger } from '../../platform/logger.ts';
import { type Net, nodeNet } from '../../platform/net.ts';
import { nodeRandom } from '../../platform/random.ts';
import { SecretBox } from '../../rpc/secret-box.ts';
import { readCertificates } from '../security/certificates.ts';
import type { FirstSettings } from '../config/first-config.ts';
import type { ServerConfig } from '../config/schema.ts';
import { callInviter } from './invitation-call.ts';
import { onFile, readText, storeSecret, writePrivate } from './private-file.ts';
import { listening } from '../network/listening.ts';
import type { ProxySite } from '../proxy/config.ts';

export { parseInvitation } from '../../ops/site/pairing/invitation-text.ts';
export { addPair, hasPair, mustHaveNewNames, pairNameOf } from '../proxy/added-pair.ts';
export { inheritNotifyUrl } from './inherited-url.ts';
export { type Invitation, readText, writePrivate };

const section = z.record(z.string(), z.unknown());
const clusterAccess = z.object({
  secret: z.string(),
  archiveKey: z.object({ file: z.string(), key: z.string() }).optional(),
  /** The settings that should be the same on all servers. */
  settings: z.object({
    palf: section,
    role: section,
    archive: section,
    jobs: section,
    tenant: section,
    notify: section.optional(),
  }),
});
const proxyAccess = z.object({ sites: z.array(siteAccessSchema.extend({ token: z.string() })) });

interface ProxySites {
  readonly sites: ProxySite[];
  readonly names: readonly string[];
  /** The names of the sites that cannot encrypt a proxy's SQL without an edit. */
  readonly plain: readonly string[];
  /** Some site is verified by its own certificates, so the proxy needs `servers.tls` and the CA. */
  readonly usesCertificates: boolean;
}

export class InvitedMachine {
  /** This machine's address on its last connection to the inviting site. */
  host = '127.0.0.1';
  /** The inviting server's `archive.sharedKeyFile`, once it has reported one. */
  inviterKeyFile: string | undefined;
  readonly #invitation: Invitation;
  readonly #net: Net = {
    ...nodeNet,
    connect: async (...all) => {
      const connection = await nodeNet.connect(...all);
      this.host = connection.localHost ?? this.host;
      return connection;
    },
  };

  constructor(invitation: Invitation) {
    this.#invitation = invitation;
  }

  /** Throws unless the invitation is open. `retentionMs` is 0 if the inviting site reports no window. */
  async check(): Promise<{ readonly retentionMs: number }> {
    const response = z.object({ retentionMs: z.int().min(0).default(0), keyFile: z.string().optional() });
    const site = await callInviter(this.#invitation, { kind: 'check' }, response, { net: this.#net });
    this.inviterKeyFile = site.keyFile;
    return site;
  }

  /** Stores the cluster secret and a shared archive key, and returns the cluster's settings. */
  async fetchSecrets(secretFile: string, keyFile: string | null, config?: ServerConfig): Promise<object> {
    const { secret, settings, archiveKey } = await this.#askAsServer(secretFile, null, config);
    await storeSecret(secretFile, secret, 'cluster');
    if (archiveKey === undefined || keyFile === null) return settings;
    await storeSecret(keyFile, archiveKey.key, 'archive');
    this.inviterKeyFile = archiveKey.file;
    return { ...settings, archive: { ...settings.archive, sharedKeyFile: keyFile } };
  }

  /** Has the root service add this server, which must be waiting at `address`. */
  async askToBeAdded(secretFile: string, address: string, config: ServerConfig): Promise<void> {
    await this.#askAsServer(secretFile, address, config).catch((error: unknown) => {
      // The root service finds a server at a known address by itself.
      if (!isObError(error, 'OBS_CLUSTER_SERVER_EXISTS')) throw error;
    });
  }

  /** Whether no site has used the data directory yet. */
  async #isUnused({ dataDirectory: path }: ServerConfig): Promise<boolean> {
    const hasCluster = (await readText(join(path, 'cluster.json'))) !== undefined;
    return !hasCluster && (await nodeDisk.list(join(path, 'tenants'))).length === 0;
  }

  /** False if the directory is empty. Throws if it holds a site of its own, or belongs to another cluster. */
  async isMember(config: ServerConfig): Promise<boolean> {
    if (await this.#isUnused(config)) return false;
    const { dataDirectory: path, clusterName, cluster } = config;
    const hasCluster = (await readText(join(path, 'cluster.json'))) !== undefined;
    const secretKey = Buffer.from((await readText(join(path, 'secret.key'))) ?? '', 'hex');
    if (hasCluster && secretKey.length === 32) {
      const keys = new SiteKeys({
        directory: path,
        secretKey,
        box: new SecretBox(secretKey, nodeRandom),
        disk: nodeDisk,
        // The server reports a damaged file when it starts.
        logger: silentLogger,
      });
      await keys.load();
      const { pin, site } = this.#invitation;
      // A server that was killed while it joined may lack the rotated keys. It still has its claim then.
      const isJoining = site === clusterName && (await readText(`${cluster.secretFile}.claim`)) !== undefined;
      if (isJoining || keys.all.some(key => key.pin === pin)) return true;
    }
    throw new ObError('OBS_INVITATION_WRONG_KIND', {
      kind: 'server',
      why: `${path} holds the data of another site`,
    });
  }

  /**
   * The entries of a proxy's `sites`, each checked from this machine. An added pair is always reached by its
   * pins, because a proxy has one list of CAs, and no pair's CA may vouch for the servers of another.
   */
  async fetchSites(file: string, isAdded = false): Promise<ProxySites> {
    const request = { kind: 'proxy', claim: await claimFor(file) } as const;
    const { sites } = await callInviter(this.#invitation, request, proxyAccess);
    const closed = isAdded ? sites.find(({ pin }) => pin === undefined) : undefined;
    if (closed !== undefined)
      throw refusedError(
        `the peer ports of site ${closed.name} do not serve proxies`,
        'let them accept connections without a client certificate and repeat the command, or give that pair its own proxy',
      );
    const plain = sites.filter(({ pin, isCertified }) => pin === undefined && isCertified !== true);
    let usesCertificates = false;
    const entryOf = async (site: (typeof sites)[number]): Promise<ProxySite> => {
      const { id, token, key, pin, addresses } = site;
      // `servers.tls` applies to all sites without a pin, so one plain site rules it out.
      const isCertified = site.isCertified === true && plain.length === 0 && !isAdded;
      let urls = isCertified || pin === undefined ? await directUrls(site) : [];
      if (urls.length > 0) usesCertificates ||= isCertified;
      else if (pin !== undefined) urls = addresses.split(';').map(address => pinnedUrl(pin, address));
      return {
        id,
        urls: await checkedUrls(site, urls, token),
        token,
        key,
        ...(pin !== undefined && { invited: true }),
      };
    };
    const entries = await Promise.all(sites.map(entryOf));
    const unpinned = plain.length === 0 ? [] : sites.filter(({ pin }) => pin === undefined);
    return {
      sites: entries,
      names: sites.map(({ name }) => name),
      plain: unpinned.map(({ name }) => name),
      usesCertificates,
    };
  }

  /**
   * Sends the observer's address to the inviting site. The observer's secret also yields the claim, so the
   * request can be retried.
   */
  async announceObserver(address: string, secretFile: string): Promise<void> {
    const secret = (await readText(secretFile)) ?? '';
    const claim = hash('sha256', `obstandby claim ${secret}`);
    await callInviter(this.#invitation, { kind: 'observer', claim, address, secret }, z.unknown());
  }

  async #askAsServer(
    secretFile: string,
    address: string | null,
    config?: ServerConfig,
  ): Promise<z.output<typeof clusterAccess>> {
    const request = { kind: 'server', claim: await claimFor(secretFile), address } as const;
    const tls = config && readCertificates(config).peer?.client;
    return callInviter(this.#invitation, request, clusterAccess, { net: this.#net, tls });
  }
}

/** The configuration of a joining server. Like `obstandby init`, it keeps SQL and HTTP on loopback. */
export function memberConfigText(
  { site, invitee }: Invitation,
  own: {
    readonly host: string;
    readonly ports: FirstSettings['ports'];
    readonly dataDirectory: string;
    readonly secretFile: string;
    readonly libsql: boolean;
  },
  settings: object,
): string {
  const { host, ports, dataDirectory, secretFile, libsql } = own;
  const local = {
    clusterName: site,
    zone: invitee,
    dataDirectory,
    sql: { host: '127.0.0.1', port: ports.sql },
    ...(libsql && { libsql: { host: '127.0.0.1', port: ports.libsql } }),
    http: { host: '127.0.0.1', port: ports.http },
    peer: { host, port: ports.peer },
    cluster: { host, port: ports.cluster, secretFile },
  };
  const copied = Object.entries(settings).filter(([, value]) => !isDeepStrictEqual(value, {}));
  const text = `# obstandby server configuration. obstandby server --sample lists every key.\n${stringify(local)}`;
  if (copied.length === 0) return text;
  return `${text}
# Copied from the inviting server. Keep these the same on all servers.
${stringify(Object.fromEntries(copied))}`;
}

export const observerConfigText = (settings: object): string =>
  `# obstandby observer configuration. obstandby observer --sample lists every key.\n${stringify(settings)}`;

/** Throws OBS_SERVER_CANNOT_LISTEN. */
export async function checkPorts({ sql, libsql, peer, http, cluster }: ServerConfig): Promise<void> {
  const used = {
    sql,
    peer,
    http,
    ...(cluster.secretFile === null ? {} : { cluster }),
    ...(libsql.port === null ? {} : { libsql: { host: libsql.host, port: libsql.port } }),
  };
  for (const [name, address] of Object.entries(used)) {
    const open = () => nodeNet.listen(address, { connectionsMax: 1 }, each => each.destroy());
    await (await listening(name, address, open)).close();
  }
}

/** The claim is kept beside the file that it will obtain, until `dropClaim`. */
async function claimFor(file: string): Promise<string> {
  const known = await readText(`${file}.claim`);
  if (known !== undefined) return known;
  const claim = Buffer.from(nodeRandom.bytes(32)).toString('hex');
  await writePrivate(`${file}.claim`, claim);
  return claim;
}

export async function dropClaim(file: string): Promise<void> {
  const path = `${file}.claim`;
  if ((await readText(path)) !== undefined) await onFile(path, () => nodeDisk.remove(path));
}

/** A loopback URL counts only for a site on this machine: the token must not go to whatever listens here. */
async function directUrls({ addresses, urls }: SiteAccess): Promise<string[]> {
  const peerHost = parseAddress(addresses.split(';')[0] ?? '')?.host ?? '';
  const isHere = await isThisMachine(peerHost);
  return urls.filter(url => {
    const host = new URL(url).hostname.replaceAll(/[[\]]/g, '');
    return !isLocalHost(host) || (isHere && (isLocalHost(peerHost) || !isWildcardHost(host)));
  });
}

/** Returns all config servers of the site, once one of `urls` has responded. */
async function checkedUrls(site: SiteAccess, urls: readonly string[], token: string): Promise<string[]> {
  if (urls.length === 0)
    throw new ObError('OBS_INVITATION_LOCAL_ADDRESS', {
      site: site.name,
      address: site.urls.join(', '),
      keys: 'http.host and sql.host',
      next: 'repeat the command',
    });
  const described = await Promise.any(urls.map(url => describeSite(url, token))).catch(
    ({ errors }: AggregateError) => Promise.reject(errors[0]),
  );
  return described.urls;
}

async function isThisMachine(host: string): Promise<boolean> {
  const found = await lookup(host, { all: true }).catch(() => []);
  const own = Object.values(networkInterfaces()).flatMap(each => each ?? []);
  return found.some(({ address }) => isLocalHost(address) || own.some(each => each.address === address));
}
