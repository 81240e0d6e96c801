/** The dashboard's routes. The page is public; its data needs a session or the API token. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { historyRanges } from '../../api/status/overview-types.ts';
import { questions } from '../../api/status/survival-types.ts';
import type { HttpAccess } from '../http-access.ts';
import { openRoute } from '../http-admission.ts';
import { parse } from '../http-checks.ts';
import { loginCodeMs } from '../limits.ts';
import { type Asset, loadAssets } from './assets.ts';
import type { Monitor } from './monitor.ts';
import { selectTenants } from './overview.ts';

const pageHeaders = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-cache',
  vary: 'accept-encoding',
};

const login = z.strictObject({
  code: z.string().max(128),
  /** The path under which the browser sees the page. */
  path: z
    .string()
    .max(512)
    .regex(/^\/[!-:<-~]*$/)
    .default('/'),
});
const selection = z.object({
  limit: z.coerce.number().int().min(0).optional(),
  search: z.string().max(256).optional(),
  lacking: z.enum(questions).optional(),
});
const rangeQuery = z.object({ range: z.enum(historyRanges).default('5m') });

const acceptsGzip = ({ headers }: FastifyRequest): boolean =>
  /\bgzip\b/.test(headers['accept-encoding'] ?? '');

/** `monitor` throws while the server does not serve yet. */
export function addDashboardRoutes(app: FastifyInstance, access: HttpAccess, monitor: () => Monitor): void {
  let assets: Promise<ReadonlyMap<string, Asset>> | null = null;
  const sendAsset = async (name: string, request: FastifyRequest, reply: FastifyReply): Promise<unknown> => {
    assets ??= loadAssets().catch((error: unknown) => {
      assets = null;
      throw error;
    });
    const asset = (await assets).get(name);
    if (asset === undefined) return reply.callNotFound();
    reply.headers(pageHeaders).type(asset.type);
    return acceptsGzip(request)
      ? reply.header('content-encoding', 'gzip').send(asset.gzipped)
      : reply.send(asset.bytes);
  };
  app.get('/', (request, reply) => sendAsset('index.html', request, reply));
  app.get<{ Params: { name: string } }>('/assets/:name', (request, reply) =>
    sendAsset(request.params.name, request, reply),
  );

  app.post('/dashboard/logins', request => {
    const credential = access.check(request, 'token');
    return { code: access.issueLoginCode(credential), validMs: loginCodeMs };
  });
  app.post('/dashboard/session', openRoute, (request, reply) => {
    const { code, path } = parse(login, request.body);
    return reply.header('set-cookie', access.logIn(request, code, path)).send({});
  });
  app.get('/dashboard/session', request => {
    const { name, scope } = access.check(request, 'session').token;
    return { name, scope };
  });
  app.post('/dashboard/logout', (request, reply) => {
    const { path } = parse(login.pick({ path: true }), request.body);
    return reply.header('set-cookie', access.logOut(request, path)).send({});
  });

  app.get('/dashboard/overview', async request => {
    access.check(request, 'session');
    const selected = parse(selection, request.query);
    return selectTenants(await monitor().overview(), selected);
  });
  app.get('/dashboard/lag', request => {
    access.check(request, 'session');
    return monitor().siteLag(parse(rangeQuery, request.query).range);
  });
  app.get('/dashboard/load', request => {
    access.check(request, 'session');
    return monitor().load();
  });
  app.get<{ Params: { name: string } }>('/dashboard/activity/:name', request => {
    access.check(request, 'session');
    return monitor().activity(request.params.name);
  });
  app.get<{ Params: { name: string } }>('/dashboard/tenants/:name', request => {
    access.check(request, 'session');
    return monitor().tenant(request.params.name, parse(rangeQuery, request.query).range);
  });
}
