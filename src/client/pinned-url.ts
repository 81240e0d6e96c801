/** The URL of a config server that is reached at its site's peer port: `https://PIN@HOST:PORT`. Pure. */

export const pinnedUrl = (pin: string, peerAddress: string): string => `https://${pin}@${peerAddress}`;

/** Undefined for an ordinary URL. */
export const pinOfUrl = (url: string): string | undefined => /^https:\/\/([0-9a-f]{32})@/.exec(url)?.[1];
