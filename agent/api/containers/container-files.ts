import { invalid } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply, streamReply } from '#proto/http/types.ts';
import type { PathStat } from '../../core/files/archive-entries.ts';
import type { Engine } from '../../core/open-engine.ts';

const TAR = 'application/x-tar';
const BYTES = 'application/octet-stream';

/** Routes for `docker cp`, `diff` and `export`. */
export function containerFileRoutes({ engine }: { engine: Engine }): Route[] {
  const { files } = engine;
  return [
    route('GET /containers/{id}/changes', 'view', (request) => changes(engine, request)),
    route('GET /containers/{id}/export', 'exec', async ({ ref }) =>
      streamReply(BYTES, await files.export(ref)),
    ),
    route('HEAD /containers/{id}/archive', 'exec', (request) => stat(engine, request)),
    route('GET /containers/{id}/archive', 'exec', (request) => read(engine, request)),
    route('PUT /containers/{id}/archive', 'exec', (request) => write(engine, request)),
  ];
}

async function changes({ files }: Engine, { ref }: ApiRequest): Promise<Reply> {
  const found = await files.changes(ref);
  return json(found.length > 0 ? found : null);
}

function pathOf(query: URLSearchParams): string {
  const path = query.get('path') ?? '';
  if (path === '') throw invalid('missing parameter: path');
  return path.startsWith('/') ? path : `/${path}`;
}

function statHeader(stat: PathStat): Record<string, string> {
  return { 'X-Docker-Container-Path-Stat': Buffer.from(JSON.stringify(stat)).toString('base64') };
}

async function stat({ files }: Engine, { ref, query }: ApiRequest): Promise<Reply> {
  const found = await files.stat(ref, pathOf(query));
  return { kind: 'empty', status: 200, headers: statHeader(found) };
}

async function read({ files }: Engine, { ref, query }: ApiRequest): Promise<Reply> {
  const { stat: found, archive } = await files.read(ref, pathOf(query));
  return { kind: 'stream', status: 200, contentType: TAR, body: archive, headers: statHeader(found) };
}

async function write({ files }: Engine, { ref, query, body }: ApiRequest): Promise<Reply> {
  const keepKinds = boolQuery(query, 'noOverwriteDirNonDir');
  const toUser = boolQuery(query, 'copyUIDGID');
  await files.write(ref, pathOf(query), body, { keepKinds, toUser });
  return emptyReply(200);
}
