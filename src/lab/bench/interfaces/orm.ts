/**
 * A web request through Drizzle: it reads a page of orders with their customers, then inserts and updates a
 * row in an interactive transaction. Drizzle is a development dependency, so this module loads on demand.
 */
import type { Client } from '@libsql/client';
import { eq, gte } from 'drizzle-orm';
import { drizzle as drizzleLibsql } from 'drizzle-orm/libsql/http';
import { int, mysqlTable, text as mysqlText } from 'drizzle-orm/mysql-core';
import { drizzle as drizzleMysql } from 'drizzle-orm/mysql2';
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
import type { Connection } from 'mysql2/promise';

/** Returns the page that begins at `firstOrder`. `id` is that of the new event. */
export type OrmRequest = (firstOrder: number, id: number) => Promise<unknown>;

const pageRows = 10;

// Drizzle's builders for the two dialects share no types, so each has its own copy of the request.
export function overMysql(connection: Connection): OrmRequest {
  const orders = mysqlTable('orders', { id: int(), customer: int(), name: mysqlText() });
  const customers = mysqlTable('customers', { id: int(), name: mysqlText() });
  const events = mysqlTable('events', { id: int(), note: mysqlText() });
  const database = drizzleMysql(connection);
  return async (firstOrder, id) => {
    const page = await database
      .select()
      .from(orders)
      .leftJoin(customers, eq(customers.id, orders.customer))
      .where(gte(orders.id, firstOrder))
      .orderBy(orders.id)
      .limit(pageRows);
    await database.transaction(async transaction => {
      await transaction.insert(events).values({ id, note: 'begun' });
      await transaction.update(events).set({ note: 'finished' }).where(eq(events.id, id));
    });
    return page;
  };
}

export function overLibsql(client: Client): OrmRequest {
  const orders = sqliteTable('orders', { id: integer(), customer: integer(), name: text() });
  const customers = sqliteTable('customers', { id: integer(), name: text() });
  const events = sqliteTable('events', { id: integer(), note: text() });
  const database = drizzleLibsql(client);
  return async (firstOrder, id) => {
    const page = await database
      .select()
      .from(orders)
      .leftJoin(customers, eq(customers.id, orders.customer))
      .where(gte(orders.id, firstOrder))
      .orderBy(orders.id)
      .limit(pageRows);
    await database.transaction(async transaction => {
      await transaction.insert(events).values({ id, note: 'begun' });
      await transaction.update(events).set({ note: 'finished' }).where(eq(events.id, id));
    });
    return page;
  };
}
