/**
 * A file with the last contact of each standby that this server leads. The sys tenant has a standby's contact
 * as of when it went quiet, which may be days ago. Without this file, a server that crashed could not show a
 * failover that the primary was heard just before.
 *
 * Each entry is true by itself, so an old or missing file only makes a lag look larger.
 */
import { z } from 'zod';
import { isObError } from '../../base/errors.ts';
import { lsn, roleEpoch, scn, wallMicros } from '../../base/scalars.ts';
import { parseJson } from '../../codec/json-bytes.ts';
import { Periodic } from '../../platform/periodic.ts';
import { codeOf, type Disk } from '../../platform/disk.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import type { SourceEnd } from '../../standby/sync-status.ts';
import { contactsSaveMs, contactsSaveMsPerTenant } from '../limits.ts';

const whole = z.int().min(0);
/** Rows of key, LSN, SCN, time and epoch. */
const contactsFile = z.array(
  z.tuple([
    z.string(),
    whole.transform(lsn),
    whole.transform(scn),
    whole.transform(wallMicros),
    whole.transform(roleEpoch),
  ]),
);

/** Returns the contact, or null if the sys tenant has it. */
type Unsaved = () => SourceEnd | null;

interface ContactsHost extends ServicePorts {
  readonly disk: Disk;
  readonly dataDirectory: string;
}

export class SourceContacts {
  readonly #host: ContactsHost;
  readonly #path: string;
  readonly #standbys = new Map<string, Unsaved>();
  #saved = new Map<string, SourceEnd>();
  #isFailing = false;
  readonly #saves: Periodic;

  constructor(host: ContactsHost) {
    this.#host = host;
    this.#path = `${host.dataDirectory}/source-contacts`;
    this.#saves = new Periodic(
      host.clock,
      () => this.#pauseMs(),
      () => this.#save(),
      host.onFatal,
    );
  }

  /** Before any tenant opens. A damaged file counts as empty. */
  async load(): Promise<void> {
    const bytes = await this.#host.disk.readFile(this.#path);
    const rows = contactsFile.safeParse(bytes === undefined ? [] : parseJson(bytes)).data ?? [];
    this.#saved = new Map(rows.map(([key, lsn, scn, wall, epoch]) => [key, { lsn, scn, wall, epoch }]));
  }

  /** `stored`, with the saved contact in place of its own if that is later. */
  latest<Stored extends SourceEnd>(key: string, stored: Stored | null): Stored | null {
    const saved = this.#saved.get(key);
    if (stored === null || saved === undefined) return stored;
    const isLater = saved.epoch === stored.epoch && saved.lsn >= stored.lsn && saved.wall > stored.wall;
    return isLater ? { ...stored, ...saved } : stored;
  }

  /** Saves that standby's contact until the returned function is called. */
  track(key: string, unsaved: Unsaved): () => void {
    this.#standbys.set(key, unsaved);
    this.#saves.start();
    return () => {
      if (this.#standbys.get(key) === unsaved) this.#standbys.delete(key);
    };
  }

  /** Whether the file is saved as often as it is for a few standbys. */
  get keepsPace(): boolean {
    return this.#pauseMs() === contactsSaveMs;
  }

  #pauseMs(): number | null {
    const { size } = this.#standbys;
    return size === 0 ? null : Math.max(contactsSaveMs, size * contactsSaveMsPerTenant);
  }

  async #save(): Promise<void> {
    const contacts = new Map<string, SourceEnd>();
    let hasNews = false;
    for (const [key, unsaved] of this.#standbys) {
      const saved = this.#saved.get(key);
      const contact = unsaved() ?? saved;
      if (contact === undefined) continue;
      contacts.set(key, contact);
      hasNews ||= contact.wall !== saved?.wall;
    }
    if (!hasNews) return;
    this.#saved = contacts;
    const rows = [...contacts].map(([key, end]) => [key, end.lsn, end.scn, end.wall, end.epoch]);
    try {
      await this.#host.disk.replaceFile(this.#path, Buffer.from(JSON.stringify(rows)));
      this.#isFailing = false;
    } catch (error) {
      // An old file is still true, so a full disk must not end the server.
      if (!isObError(error) && codeOf(error) === undefined) throw error;
      if (!this.#isFailing)
        this.#host.logger.warn({ err: error }, 'failed to save the last contacts of the standbys');
      this.#isFailing = true;
    }
  }
}
