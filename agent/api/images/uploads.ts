import { type Answer, implement } from '#proto/api/routes.ts';
import { invalid } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import { isDigest } from '#proto/image/digest.ts';
import { parseReference, type Reference } from '#proto/image/reference.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import { ImageCopies, type Member } from '../../core/image/archives/copies.ts';
import { ImageUploads } from '../../core/image/archives/uploads.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import { requireOwn } from './folders.ts';

/** An image has up to 128 layers for each platform. */
const COPY_BLOBS_MAX = 5_000;

/** Returns the routes by which `shoal deploy` sends the images of `--build-on` and `--images-from`. */
export function uploadRoutes(store: ImageStore): Route[] {
  const [uploads, copies] = [new ImageUploads(store), new ImageCopies(store)];
  return [
    implement('POST /shoal/uploads/layer', async ({ body, signal, caller }) =>
      json({ DiffID: await uploads.addLayer(body, signal, memberOf(caller)) }, 201),
    ),
    implement('POST /shoal/uploads/image', (request) => storeImage(request, uploads)),
    implement('POST /shoal/uploads/blob', async ({ query, body, signal, caller }) => {
      await copies.addBlob(digestIn(query.get('digest')), body, signal, senderOf(caller));
      return emptyReply(201);
    }),
    implement('POST /shoal/uploads/copy', (request) => storeCopy(request, copies)),
  ];
}

async function storeCopy(
  request: ApiRequest,
  copies: ImageCopies,
): Promise<Answer<'POST /shoal/uploads/copy'>> {
  const [name, other] = namesIn(request);
  if (name === undefined || other !== undefined) throw invalid('expected one parameter t');
  const { Digest, Blobs } = (await request.json<{ Digest?: unknown; Blobs?: unknown } | null>()) ?? {};
  if (!Array.isArray(Blobs) || Blobs.length > COPY_BLOBS_MAX)
    throw invalid(`expected a list of at most ${COPY_BLOBS_MAX} digests as Blobs`);
  const copy = { name, digest: digestIn(Digest), blobs: Blobs.map(digestIn) };
  const Missing = await copies.addImage(copy, request.signal, senderOf(request.caller));
  return json({ Missing }, Missing.length > 0 ? 200 : 201);
}

function digestIn(value: unknown): string {
  if (typeof value === 'string' && isDigest(value)) return value;
  throw invalid(`invalid digest ${JSON.stringify(value)}: expected ALGORITHM:HEX`);
}

function senderOf(caller: Caller): Member | undefined {
  const mayUse = (project: string): boolean => project === ALL_PROJECTS || mayTake(caller, 'deploy', project);
  return caller.rights.isAdministrator ? undefined : { name: caller.name, mayUse };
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
