import type { ArgList, Args, ReplyOf } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import type { CreatedJson, Json, ServiceJson } from '#proto/api/docker.ts';
import { followProgress } from '../progress/service.ts';
import { CONTAINER, type EditContext, valueAt } from './options/edits.ts';
import { switchFlag } from './options/flags.ts';

/* How `shoal service create` and `update` send a spec and wait for its effect. */

export const DETACH = switchFlag('-d, --detach', 'do not wait until it has converged');
export const QUIET = switchFlag('-q, --quiet', 'show no progress');
export const NO_RESOLVE = switchFlag(
  '--no-resolve-image',
  "do not pin the image's digest: each node resolves the tag",
);
const WITH_AUTH = switchFlag(
  '--with-registry-auth',
  "give nodes the login of docker's client for the image's registry",
);

export const REQUEST_FLAGS = [DETACH, QUIET, NO_RESOLVE, WITH_AUTH];

/** Posts the spec, prints the warnings of the reply, and returns the reply. */
export async function sendSpec<Of extends `POST /services/${'create' | '{id}/update'}`>(
  line: Of,
  args: Args<Of>,
  spec: Json,
  { client, given }: EditContext,
): Promise<ReplyOf<Of>> {
  const headers = given.last(WITH_AUTH)
    ? await authHeaders(valueAt(spec, `${CONTAINER}.Image`) as string)
    : {};
  const reply = await callApi(
    client,
    line,
    ...([{ ...args, headers, body: spec }] as unknown as ArgList<Of>),
  );
  for (const warning of (reply as Pick<CreatedJson, 'Warnings'>).Warnings ?? []) console.error(warning);
  return reply;
}

async function authHeaders(image: string): Promise<Record<string, string>> {
  const { authHeadersOf, credentialsFor } = await import('../stack/registry-credentials.ts');
  const { byImage, warnings } = await credentialsFor([image]);
  for (const warning of warnings) console.error(warning);
  return authHeadersOf(byImage.get(image));
}

/** Throws if the update is paused or rolled back. `earlier` is the service before the change. */
export async function waitUnlessDetached(
  id: string,
  { client, given }: EditContext,
  earlier?: ServiceJson,
): Promise<void> {
  if (!given.last(DETACH))
    await followProgress(client, id, { earlierVersion: earlier?.Version.Index, isQuiet: given.last(QUIET) });
}
