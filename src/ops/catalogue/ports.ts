/** What the parts of the site's catalogue share, and what they need from outside the root service. */
import type { ServerOperations } from '../../api/operations.ts';
import type { TenantRecord } from '../../archive/catalogue/records.ts';
import type { StoreAccess } from '../../archive/store/location.ts';
import type { Responsiveness } from '../../archive/store/responsiveness.ts';
import type { NodeId } from '../../base/scalars.ts';
import type { RootService } from '../../cluster/root/root-service.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { Random } from '../../platform/random.ts';
import type { FailureLog } from '../../platform/failure-log.ts';
import type { StoreFailure } from '../../sys/failed-store-table.ts';
import type { HistoryTable } from '../../sys/history-table.ts';
import type { SysStore } from '../../sys/sys-store.ts';
import type { ApiTokens } from '../api-tokens.ts';
import type { SiteState } from '../site/site-store.ts';
import type { CatalogueStore } from './catalogue-store.ts';
import type { Copy } from './entries.ts';

export type LeaderOrder =
  /** Stops writes and archives the remaining log. The result says whether the archive can restore it all. */
  | { readonly kind: 'close' }
  | { readonly kind: 'fence'; readonly epoch: number; readonly site: string }
  /** Gives a standby's destination these options, or with null removes it. Any other role refuses. */
  | { readonly kind: 'archive'; readonly options: string | null }
  | { readonly kind: 'protect'; readonly protection: NonNullable<TenantRecord['protection']> };

export interface FilesOrder {
  readonly incarnation: string;
  readonly names: readonly string[];
  /** When other tenants had those names. Their files stay. */
  readonly spared: TenantRecord['periods'];
  readonly planOnly: boolean;
}

export interface FilesReport {
  readonly savedFiles: number;
  readonly hasReplica: boolean;
  /** The incarnations that `cluster recover` has set aside under one of the names. */
  readonly unlisted: readonly string[];
}

export interface CataloguePorts {
  readonly store: CatalogueStore;
  readonly siteId: string;
  readonly siteNames: { all(): Readonly<Record<string, string>> };
  readonly site: () => Pick<
    SiteState,
    | 'pairings'
    | 'readers'
    | 'defaultArchive'
    | 'archiving'
    | 'acceptedSites'
    | 'journal'
    | 'moves'
    | 'invitations'
  >;
  /** Throws OBS_CLUSTER_NOT_LEADER until the root service has started. */
  readonly root: () => RootService;
  readonly operations: ServerOperations;
  readonly tokens: Pick<ApiTokens, 'add' | 'revoke'>;
  readonly followers: SysStore['followers'];
  readonly history: HistoryTable;
  readonly storeFailures: () => readonly StoreFailure[];
  /** `archive.location` of the configuration. */
  readonly configuredArchive: string | null;
  /** The site's retention window (`site-window.ts`), or 0 if it keeps everything. */
  readonly retentionMs: number;
  /** Unlike the operator's `scheduleJob`, this never shortens the retention window of an archive. */
  readonly setSchedule: ServerOperations['scheduleJob'];
  /** Changes with every commit of the sys tenant. */
  readonly sysEnd: () => number;
  readonly stores: Pick<Responsiveness, 'whileAnswered'>;
  readonly withArchive: <Value>(
    location: string,
    use: (store: ObjectStore) => Promise<Value>,
    access?: StoreAccess,
  ) => Promise<Value>;
  readonly askSite: (from: string, secret: string, message: object) => Promise<unknown>;
  readonly askLeader: (tenant: Copy, order: LeaderOrder) => Promise<boolean>;
  /** Gives a restored primary the last users of the archived `origin`. A standby only prepares that. */
  readonly restoreUsers: (copy: Pick<Copy, 'id' | 'name'>, from: string, origin: string) => Promise<unknown>;
  readonly askServer: (server: NodeId, order: FilesOrder) => Promise<FilesReport>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** For failures that no command returns and no finding shows. */
  readonly failures: FailureLog;
  readonly onFatal: (error: unknown) => void;
}
