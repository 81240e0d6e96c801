/**
 * The archive's object store port: a directory or an S3 bucket. Keys are relative, `/`-separated and limited
 * to `[A-Za-z0-9._=/-]`. The adapters in `archive/file/` and `archive/s3/` pass the same conformance suite.
 */

export interface ObjectStore {
  /** The display name, which contains no secret. */
  readonly name: string;
  readonly traits?: {
    /** Whether deleted objects remain as old versions. This is known after the first write. */
    readonly keepsVersions?: boolean;
    /** Whether each request costs money. */
    readonly isBilled?: boolean;
    /** The id of the key that encrypts segments and backups. */
    readonly keyId?: string;
    /** The id of the archive, which a server has verified. Absent if the location has none yet. */
    readonly archiveId?: string;
  };
  /** The whole object, or undefined. Throws OBS_ARCHIVE_UNAVAILABLE when the store does not answer. */
  get(key: string): Promise<Uint8Array | undefined>;
  /** Bytes [start, start+length) of an object; short at its end; undefined if there is no such object. */
  getRange(key: string, start: number, length: number): Promise<Uint8Array | undefined>;
  /**
   * Creates the object unless the key exists. The answer is exact or an error: on any doubt the adapter reads
   * back and compares. `created`: these bytes are there because of this call or one with equal bytes.
   * `exists`: other bytes were there before.
   */
  putIfAbsent(key: string, bytes: Uint8Array): Promise<'created' | 'exists'>;
  /**
   * Creates or overwrites with no condition. Only for content-determined keys (a repeat writes equal bytes).
   * The caller may reuse `bytes` after a success.
   * @param sha256 of the bytes, in hex, if the caller has it
   */
  put(key: string, bytes: Uint8Array, sha256?: string): Promise<void>;
  /** Removes if present. */
  delete(key: string): Promise<void>;
  /**
   * Calls `listener` soon after the object may have changed. A hint: may come late, twice or never, so poll
   * as well. Stores that cannot tell leave it out. Returns the unsubscribe function.
   */
  watch?(key: string, listener: () => void): () => void;
  /** Keys with the prefix, greater than `after`, ascending, at most `max`. A hint: may be stale. */
  list(prefix: string, options?: { after?: string; max?: number }): Promise<string[]>;
  close(): Promise<void>;
}
