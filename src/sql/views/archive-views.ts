/** The archive views: destination, round, piece and progress. A tenant's one destination has the id 1001. */
import type { Cell } from '../../base/cell.ts';
import { scnCell, timeCell } from './scn-cells.ts';
import { streamOf } from './tenant-views.ts';
import { rowPer, yesNo } from './view-columns.ts';
import type { ViewDefinition, ViewInput } from './view-types.ts';

const destinationId = 1001;
const incarnation = 1;

const archives = ({ tenants }: ViewInput) =>
  tenants.flatMap(tenant => (tenant.archive === null ? [] : [{ tenant, ...tenant.archive }]));
type Archive = ReturnType<typeof archives>[number];

/** The attributes of a destination text, lower case: location, binding, piece_switch_interval. */
function attributesOf(dest: string): ReadonlyMap<string, string> {
  const attributes = new Map<string, string>();
  for (const part of dest.trim().split(/\s+/)) {
    const equals = part.indexOf('=');
    if (equals > 0 && !part.slice(0, equals).includes('/'))
      attributes.set(part.slice(0, equals).toLowerCase(), part.slice(equals + 1));
  }
  if (!attributes.has('location')) attributes.set('location', dest.trim());
  return attributes;
}

const pathOf = (archive: Archive): string => attributesOf(archive.dest).get('location') ?? archive.dest;

function destinationRows({ tenant, ...archive }: Archive): readonly (readonly Cell[])[] {
  const attributes = attributesOf(archive.dest);
  const values: readonly (readonly [string, string | undefined])[] = [
    ['binding', attributes.get('binding')?.toUpperCase()],
    ['dest_id', String(destinationId)],
    ['path', attributes.get('location')],
    ['piece_switch_interval', attributes.get('piece_switch_interval')],
    ['state', archive.state === 'SUSPEND' || archive.state === 'SUSPENDING' ? 'DEFER' : 'ENABLE'],
  ];
  return values.flatMap(([name, value]) => (value === undefined ? [] : [[tenant.tenantId, 0, name, value]]));
}

const rounds = rowPer(archives, {
  'TENANT_ID BIGINT': ({ tenant }) => tenant.tenantId,
  'DEST_ID BIGINT': destinationId,
  'ROUND_ID BIGINT': archive => archive.roundId,
  'INCARNATION BIGINT': incarnation,
  'DEST_NO BIGINT': 0,
  'STATUS VARCHAR(64)': archive => archive.state,
  'START_SCN BIGINT': null,
  'START_SCN_DISPLAY TIMESTAMP(6)': null,
  'CHECKPOINT_SCN BIGINT': archive => scnCell(archive.checkpointScn),
  'CHECKPOINT_SCN_DISPLAY TIMESTAMP(6)': archive => timeCell(archive.checkpointScn),
  'COMPATIBLE VARCHAR(64)': null,
  'BASE_PIECE_ID BIGINT': 1,
  'USED_PIECE_ID BIGINT': archive => archive.pieceId,
  'PIECE_SWITCH_INTERVAL BIGINT': null,
  'UNIT_SIZE BIGINT': null,
  'COMPRESSION VARCHAR(64)': 'zstd',
  'INPUT_BYTES BIGINT': null,
  'INPUT_BYTES_DISPLAY VARCHAR(64)': null,
  'OUTPUT_BYTES BIGINT': null,
  'OUTPUT_BYTES_DISPLAY VARCHAR(64)': null,
  'COMPRESSION_RATIO DOUBLE': null,
  'DELETED_INPUT_BYTES BIGINT': null,
  'DELETED_INPUT_BYTES_DISPLAY VARCHAR(64)': null,
  'DELETED_OUTPUT_BYTES BIGINT': null,
  'DELETED_OUTPUT_BYTES_DISPLAY VARCHAR(64)': null,
  'COMMENT VARCHAR(4096)': archive => archive.comment,
  'PATH VARCHAR(4096)': pathOf,
});

export const archiveViews: readonly ViewDefinition[] = [
  {
    name: 'DBA_OB_ARCHIVE_DEST',
    perTenant: true,
    columns: ['DEST_NO BIGINT', 'NAME VARCHAR(128)', 'VALUE VARCHAR(4096)'],
    rows: input => archives(input).flatMap(destinationRows),
  },
  { name: 'DBA_OB_ARCHIVELOG', perTenant: true, ...rounds },
  { name: 'DBA_OB_ARCHIVELOG_SUMMARY', perTenant: true, ...rounds },
  {
    name: 'DBA_OB_ARCHIVELOG_PIECE_FILES',
    perTenant: true,
    ...rowPer(archives, {
      'TENANT_ID BIGINT': ({ tenant }) => tenant.tenantId,
      'DEST_ID BIGINT': destinationId,
      'ROUND_ID BIGINT': archive => archive.roundId,
      'PIECE_ID BIGINT': archive => archive.pieceId,
      'INCARNATION BIGINT': incarnation,
      'DEST_NO BIGINT': 0,
      'CREATE_TIMESTAMP TIMESTAMP(6)': null,
      'STATUS VARCHAR(64)': 'ACTIVE',
      'START_SCN BIGINT': null,
      'START_SCN_DISPLAY TIMESTAMP(6)': null,
      'CHECKPOINT_SCN BIGINT': archive => scnCell(archive.checkpointScn),
      'CHECKPOINT_SCN_DISPLAY TIMESTAMP(6)': archive => timeCell(archive.checkpointScn),
      'MAX_SCN BIGINT': archive => scnCell(archive.checkpointScn),
      'MAX_SCN_DISPLAY TIMESTAMP(6)': archive => timeCell(archive.checkpointScn),
      'END_SCN BIGINT': null,
      'END_SCN_DISPLAY TIMESTAMP(6)': null,
      'COMPATIBLE VARCHAR(64)': null,
      'UNIT_SIZE BIGINT': null,
      'COMPRESSION VARCHAR(64)': 'zstd',
      'INPUT_BYTES BIGINT': null,
      'OUTPUT_BYTES BIGINT': null,
      'COMPRESSION_RATIO DOUBLE': null,
      'FILE_STATUS VARCHAR(64)': 'AVAILABLE',
      'PATH VARCHAR(4096)': pathOf,
    }),
  },
  {
    name: 'V$OB_ARCHIVE_DEST_STATUS',
    ...rowPer(archives, {
      'TENANT_ID BIGINT': ({ tenant }) => tenant.tenantId,
      'DEST_ID BIGINT': destinationId,
      'PATH VARCHAR(4096)': pathOf,
      'STATUS VARCHAR(64)': archive => archive.state,
      'CHECKPOINT_SCN BIGINT': archive => scnCell(archive.checkpointScn),
      'SYNCHRONIZED VARCHAR(3)': ({ archivedLsn, tenant }) =>
        yesNo(archivedLsn !== null && archivedLsn >= tenant.log.endLsn),
      'COMMENT VARCHAR(4096)': archive => archive.comment,
    }),
  },
  {
    name: 'DBA_OB_LS_LOG_ARCHIVE_PROGRESS',
    perTenant: true,
    ...rowPer(archives, {
      'TENANT_ID BIGINT': ({ tenant }) => tenant.tenantId,
      'DEST_ID BIGINT': destinationId,
      'LS_ID BIGINT': ({ tenant }) => streamOf(tenant),
      'ROUND_ID BIGINT': archive => archive.roundId,
      'PIECE_ID BIGINT': archive => archive.pieceId,
      'INCARNATION BIGINT': incarnation,
      'START_SCN BIGINT': null,
      'MIN_LSN BIGINT': null,
      'MAX_LSN BIGINT': archive => archive.archivedLsn,
      'CHECKPOINT_SCN BIGINT': archive => scnCell(archive.checkpointScn),
      'STATUS VARCHAR(64)': archive => archive.state,
      'FILE_ID BIGINT': null,
      'FILE_OFFSET BIGINT': null,
      'INPUT_BYTES BIGINT': null,
      'OUTPUT_BYTES BIGINT': null,
    }),
  },
];
