import { type Answer, implement } from '#proto/api/routes.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, json } from '#proto/http/types.ts';
import { parseReference, type Reference } from '#proto/image/reference.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { ImageUploads } from '../../core/image/archives/uploads.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import { requireOwn } from './folders.ts';

/** Returns the routes by which `shoal deploy --build-on` sends images. */
export function uploadRoutes(store: ImageStore): Route[] {
  const uploads = new ImageUploads(store);
  return [
    implement('POST /shoal/uploads/layer', async ({ body, signal, caller }) =>
      json({ DiffID: await uploads.addLayer(body, signal, memberOf(caller)) }, 201),
    ),
    implement('POST /shoal/uploads/image', (request) => storeImage(request, uploads)),
  ];
}

async function storeImage(
  request: ApiRequest,
  uploads: ImageUploads,
): Promise<Answer<'POST /shoal/uploads/image'>> {
  const names = namesIn(request);
  const config = (await request.json<{ readonly Config?: unknown } | null>())?.Config;
  if (typeof config !== 'string') throw invalid("expected the image's config in base64 as Config");
  const result = await uploads.addImage(
    Buffer.from(config, 'base64'),
    names,
    request.signal,
    memberOf(request.caller),
  );
  return 'missing' in result
    ? json({ Missing: result.missing })
    : json({ Missing: [], Digest: result.digest }, 201);
}

function memberOf({ name, rights }: Caller): string | undefined {
  return rights.isAdministrator ? undefined : name;
}

function namesIn({ query, caller }: ApiRequest): Reference[] {
  const names = query.getAll('t').map(parseReference);
  if (names.length === 0 || names.some(({ digest }) => digest !== undefined))
    throw invalid(`expected NAME[:TAG] as the parameter t, found "${query.getAll('t').join(', ')}"`);
  for (const name of names) requireOwn(name, caller);
  return names;
}
