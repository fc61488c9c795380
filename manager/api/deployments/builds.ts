import { invalid } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import type { BuiltService, WantedBase } from '../../control/stacks/built-images.ts';
import { booleanField, decodeBody, listField, objectField, textField } from '../convert/fields.ts';
import type { Handlers } from '../handlers.ts';
import { loginsIn } from './logins.ts';

/** An image that a build reads. */
export interface BaseJson {
  readonly Image: string;
  /** Whether the build asks the registry although the manager has the image. */
  readonly Pull: boolean;
}

/** The body of POST /shoal/stacks/{name}/builds. */
export interface BuildsRequest {
  readonly Bases: readonly BaseJson[];
  /** By the image's name. */
  readonly RegistryAuth: Readonly<Record<string, RegistryAuth>>;
}

/** The reply of POST /shoal/stacks/{name}/builds. */
export interface BuildsView {
  /** One for each of `Bases`; empty if only a build can tell what it gets from the image. */
  readonly Digests: readonly string[];
  /** By the full name of the service. */
  readonly Services: Readonly<Record<string, BuiltService>>;
}

const BASES_MAX = 500;

const bodyField = objectField<{ readonly Bases?: readonly Partial<BaseJson>[] }>({
  Bases: [
    'Bases',
    listField(objectField<Partial<BaseJson>>({ Image: ['Image', textField], Pull: ['Pull', booleanField] })),
  ],
});

/** The manager that gets the request answers it, because that manager would build. */
export function buildsRoute({ reads }: Pick<Handlers, 'reads'>): Route {
  return route(
    'POST /shoal/stacks/{name}/builds',
    'build',
    reads(async (view, request, { control: { builtImages } }) => {
      const asking = { view, stack: request.ref, caller: request.caller, signal: request.signal };
      const bases = basesIn(await request.json<unknown>());
      const [Digests, Services] = await Promise.all([
        Promise.all(bases.map(async (base) => (await builtImages.baseDigest(base, asking)) ?? '')),
        builtImages.services(asking),
      ]);
      return json({ Digests, Services } satisfies BuildsView);
    }),
    'Returns what the services of a stack were built from, and the digests that a build would get for `Bases`; changes nothing.',
  );
}

function basesIn(body: unknown): WantedBase[] {
  const { Bases = [] } = decodeBody(bodyField, body);
  if (Bases.length > BASES_MAX)
    throw invalid(`the builds read ${Bases.length} images, expected at most ${BASES_MAX}: split the stack`);
  const logins = loginsIn(body);
  return Bases.map(({ Image = '', Pull = false }) => ({ image: Image, pull: Pull, auth: logins.get(Image) }));
}
