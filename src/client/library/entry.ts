/** `obstandby/client`: what applications import. It must load nothing of the server. */
export type { ChangedTenants } from '../../api/changed-tenants.ts';
export { isObError, ObError } from '../../base/errors.ts';
export { changedTenants, type ChangedTenantsOptions } from './changed-tenants.ts';
export { type Client, connect, type TransactionOptions } from './client.ts';
export type { Row, Value } from './link.ts';
export type { CallOptions, ClientOptions, DirectOptions, ProxyOptions, ReadOptions } from './options.ts';
export { type SignedUp, type SignUpOptions, signUp } from './sign-up.ts';
export type { Table } from './table.ts';
export type { Cell, Condition, GetOptions, ScanOptions, TableRow } from './table-reads.ts';
export type { Bytes, FamilyOptions } from './table-schema.ts';
export type { Mutation } from './table-writes.ts';
export type { Transaction, WriteResult } from './transaction.ts';
