/** The config server's routes: the route table, proxy reports, fleets and ob-configserver's query. */
import { crc32 } from 'node:zlib';
import type { FastifyInstance } from 'fastify';
import { z } from 'zod';
import {
  fleetJoinPath,
  fleetSyncPath,
  joinRequestSchema,
  syncRequestSchema,
} from '../../api/proxy/fleet-protocol.ts';
import {
  proxyReportPath,
  proxyReportSchema,
  ticketWatchPath,
  watchPath,
  watchRequestSchema,
} from '../../api/proxy/route-protocol.ts';
import { ObError } from '../../base/errors.ts';
import type { HttpAccess } from '../http-access.ts';
import { largeOpenRoute, openRoute } from '../http-admission.ts';
import type { ConfigServer } from './config-server.ts';
import { rootServiceInfo } from './records-core.ts';

const servicesQuery = z.object({
  Action: z.literal('ObRootServiceInfo'),
  ObCluster: z.string().optional(),
  ObRegion: z.string().optional(),
  ObClusterId: z.string().optional(),
  ObRegionId: z.string().optional(),
  version: z.enum(['1', '2']).default('1'),
});

function parse<Shape extends z.ZodType>(shape: Shape, body: unknown): z.output<Shape> {
  const parsed = shape.safeParse(body ?? {});
  if (parsed.success) return parsed.data;
  throw new ObError('OBS_API_BAD_REQUEST', { what: z.prettifyError(parsed.error).slice(0, 200) });
}

export function addConfigServerRoutes(
  app: FastifyInstance,
  access: HttpAccess,
  configServer: () => ConfigServer,
): void {
  app.post(watchPath, request => {
    access.check(request, 'token');
    return configServer().feed.watch(parse(watchRequestSchema, request.body));
  });
  app.post(ticketWatchPath, largeOpenRoute, request => {
    const { feed, links } = configServer();
    const watch = parse(watchRequestSchema, request.body);
    return feed.watch(watch, links.admitted(watch));
  });
  app.post(proxyReportPath, request => {
    const { token } = access.check(request, 'token');
    const report = parse(proxyReportSchema, request.body);
    configServer().proxies.report(report);
    configServer().fleets.noteToken(report.name, token.name);
    return {};
  });
  app.post(fleetSyncPath, largeOpenRoute, request => {
    const { fleets, isProxyTokenRequired } = configServer();
    if (isProxyTokenRequired() || request.headers.authorization !== undefined) access.check(request, 'token');
    return fleets.sync(parse(syncRequestSchema, request.body));
  });
  app.post(fleetJoinPath, openRoute, request =>
    configServer().fleets.join(parse(joinRequestSchema, request.body).joinToken),
  );
  app.get('/services', (request, reply) => {
    access.check(request, 'token');
    const { routes, time } = configServer().feed;
    const { site } = routes;
    if (site === null) throw new ObError('OBS_SERVER_STARTING');
    const respond = (Code: number, Message: string, Data: object | null = null) =>
      reply.code(Code).send({
        Code,
        Message,
        Success: Code === 200,
        Data,
        Trace: request.id,
        Server: request.host,
        Cost: 0,
      });
    const query = servicesQuery.safeParse(request.query).data;
    const name = query?.ObCluster ?? query?.ObRegion;
    if (query === undefined || name === undefined)
      return respond(400, 'expected Action=ObRootServiceInfo, ObCluster and, optionally, version 1 or 2');
    // OceanBase numbers its clusters.
    const clusterId = crc32(site.id);
    const id = query.ObClusterId ?? query.ObRegionId;
    if (name !== site.clusterName || (id !== undefined && id !== String(clusterId)))
      return respond(404, `this config server serves cluster ${site.clusterName}, id ${clusterId}`);
    const info = rootServiceInfo(site, clusterId, time * 1_000);
    return respond(200, 'successful', query.version === '2' && id === undefined ? [info] : info);
  });
}
