/**
 * Four ORMs each create a schema with relations, alter it, and then find nothing to change. They share one
 * server.
 */
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import knex from 'knex';
import { type Connection, createConnection } from 'mysql2/promise';
import { DataTypes, Sequelize } from 'sequelize';
import { DataSource, EntitySchema } from 'typeorm';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { rootPassword } from '../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../support/whole-front-end.ts';

let server: WholeFrontEnd;
let client: Connection;

const login = () => ({
  host: '127.0.0.1',
  port: server.port,
  user: 'root@acme',
  password: rootPassword,
  database: 'acme',
});
const rows = async (sql: string) => (await client.query({ sql, rowsAsArray: true }))[0] as unknown[][];

beforeAll(async () => {
  server = await startWholeFrontEnd();
  client = await createConnection(login());
});

afterAll(async () => {
  await client.end();
  await server.stop();
});

beforeEach(async () => {
  const tables = (await rows('SHOW TABLES')).flat();
  if (tables.length > 0) await client.query(`DROP TABLE ${tables.join(', ')}`);
});

const fill = async () => {
  await client.query("INSERT INTO authors (name, state) VALUES ('Ann', 'retired')");
  await client.query("INSERT INTO books (title, author_id) VALUES ('One', 1)");
};

/** The rows of `fill` have survived, `name` was widened, and the relation still holds. */
async function expectMigrated(): Promise<void> {
  expect(
    await rows('SELECT name, state, title, pages FROM authors JOIN books ON author_id = authors.id'),
  ).toEqual([['Ann', 'retired', 'One', 7]]);
  expect((await rows("SHOW COLUMNS FROM authors LIKE 'name'"))[0]?.slice(1, 3)).toEqual([
    'varchar(80)',
    'YES',
  ]);
  await client.query('DELETE FROM authors');
  expect(await rows('SELECT * FROM books')).toEqual([]);
}

test('knex', async () => {
  const database = knex({ client: 'mysql2', connection: login() });
  const migrations: Record<string, (schema: () => knex.Knex.SchemaBuilder) => Promise<void>> = {
    async create(schema) {
      await schema().createTable('authors', table => {
        table.increments();
        table.string('name', 40).notNullable().unique();
        table.enum('state', ['active', 'retired']);
        table.timestamps(true, true);
      });
      await schema().createTable('books', table => {
        table.increments();
        table.string('title');
        table.integer('length').defaultTo(7);
        table.integer('author_id').unsigned().references('authors.id');
      });
    },
    async alter(schema) {
      await schema().alterTable('authors', table => table.string('name', 80).alter());
      await schema().alterTable('books', table => {
        table.renameColumn('length', 'pages');
        table.dropForeign('author_id');
        table.foreign('author_id').references('authors.id').onDelete('CASCADE');
      });
    },
  };
  const migrate = (...names: string[]) =>
    database.migrate.latest({
      migrationSource: {
        getMigrations: () => Promise.resolve(names),
        getMigrationName: name => String(name),
        getMigration: name =>
          Promise.resolve({
            up: async (step: knex.Knex) => migrations[String(name)]?.(() => step.schema),
            down: () => Promise.resolve(),
          }),
      },
    });
  try {
    await migrate('create');
    await fill();
    expect(await migrate('create', 'alter')).toEqual([2, ['alter']]);
    expect(await migrate('create', 'alter')).toEqual([2, []]);
  } finally {
    await database.destroy();
  }
  await expectMigrated();
});

test('Sequelize', async () => {
  const sync = async (altered: boolean): Promise<unknown> => {
    const { user: username, ...rest } = login();
    const database = new Sequelize({
      dialect: 'mysql',
      username,
      ...rest,
      logging: false,
      define: { timestamps: false },
    });
    const authors = database.define(
      'authors',
      {
        name: { type: DataTypes.STRING(altered ? 80 : 40), allowNull: altered },
        state: DataTypes.ENUM('active', 'retired'),
      },
      { indexes: [{ unique: true, fields: ['name'] }] },
    );
    const pages = { pages: { type: DataTypes.INTEGER, defaultValue: 7 } };
    const books = database.define('books', { title: DataTypes.STRING, ...(altered ? pages : {}) });
    books.belongsTo(authors, { foreignKey: 'author_id', onDelete: 'CASCADE' });
    try {
      await database.sync({ alter: true });
    } finally {
      await database.close();
    }
    return [await rows('SHOW CREATE TABLE authors'), await rows('SHOW CREATE TABLE books')];
  };
  await sync(false);
  await fill();
  // With `alter`, Sequelize declares every column again, so the schema itself is compared.
  const altered = await sync(true);
  expect(await sync(true)).toEqual(altered);
  await expectMigrated();
});

test('TypeORM', async () => {
  const id = { type: 'int', primary: true, generated: true } as const;
  /** What a second run would change. */
  const synchronize = async (altered: boolean): Promise<readonly string[]> => {
    const authors = new EntitySchema<Record<string, unknown>>({
      name: 'authors',
      columns: {
        id,
        // TypeORM drops a column to change its length.
        name: { type: 'varchar', length: 80, nullable: altered, unique: true },
        state: { type: 'enum', enum: ['active', 'retired'], default: 'active' },
        token: { type: 'varbinary', length: 16, nullable: true, comment: 'secret' },
        paid: { type: 'decimal', precision: 10, scale: 2, default: '0.00' },
        famous: { type: 'boolean', default: false },
        updated: { type: 'datetime', updateDate: true },
      },
    });
    const books = new EntitySchema<Record<string, unknown>>({
      name: 'books',
      columns: { id, title: { type: 'text' }, ...(altered ? { pages: { type: 'int', default: 7 } } : {}) },
      relations: {
        author: {
          type: 'many-to-one',
          target: 'authors',
          joinColumn: { name: 'author_id' },
          onDelete: altered ? 'CASCADE' : 'RESTRICT',
        },
        reviewers: { type: 'many-to-many', target: 'authors', joinTable: true },
      },
    });
    const { user: username, ...rest } = login();
    const source = await new DataSource({
      type: 'mysql',
      username,
      ...rest,
      entities: [authors, books],
    }).initialize();
    try {
      await source.synchronize();
      return (await source.driver.createSchemaBuilder().log()).upQueries.map(({ query }) => query);
    } finally {
      await source.destroy();
    }
  };
  expect(await synchronize(false)).toEqual([]);
  await fill();
  expect(await synchronize(true)).toEqual([]);
  await expectMigrated();
});

test('drizzle-kit', async ({ onTestFinished }) => {
  // The schema file must be where it can import drizzle-orm.
  const modules = join(import.meta.dirname, '../../node_modules');
  await mkdir(join(modules, '.cache'), { recursive: true });
  const folder = await mkdtemp(join(modules, '.cache/drizzle-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const config = { dialect: 'mysql', schema: './schema.cjs', dbCredentials: login() };
  await writeFile(join(folder, 'drizzle.config.json'), JSON.stringify(config));
  const push = async (altered: boolean): Promise<string> => {
    await writeFile(
      join(folder, 'schema.cjs'),
      `const { int, mysqlEnum, mysqlTable, text, timestamp, varchar } = require('drizzle-orm/mysql-core');
       exports.authors = mysqlTable('authors', {
         id: int().autoincrement().primaryKey(),
         name: varchar({ length: 80 })${altered ? '' : '.notNull()'}.unique(),
         state: mysqlEnum(['active', 'retired']).default('active'),
         created: timestamp().defaultNow(),
       });
       exports.books = mysqlTable('books', {
         id: int().autoincrement().primaryKey(),
         title: text(),
         author_id: int().references(() => exports.authors.id, { onDelete: '${altered ? 'cascade' : 'restrict'}' }),
         ${altered ? 'pages: int().default(7),' : ''}
       });`,
    );
    const { stdout, stderr } = await promisify(execFile)(
      process.execPath,
      [join(modules, 'drizzle-kit/bin.cjs'), 'push', '--verbose'],
      { cwd: folder },
    );
    return stdout + stderr;
  };
  expect(await push(false)).toContain('Changes applied');
  await fill();
  expect(await push(true)).toContain('Changes applied');
  expect(await push(true)).toContain('No changes detected');
  await expectMigrated();
});
