import { implement } from '#proto/api/routes.ts';
import { booleanField, decodeBody, listField, objectField, textField } from '#proto/api/specs/fields.ts';
import type { BaseJson } from '#proto/api/stacks.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { DeploymentManager } from '../control/control.ts';
import type { WantedBase } from '../history/built-images.ts';
import { loginsIn } from './logins.ts';

const BASES_MAX = 500;

const bodyField = objectField<{ readonly Bases?: readonly Partial<BaseJson>[] }>({
  Bases: [
    'Bases',
    listField(objectField<Partial<BaseJson>>({ Image: ['Image', textField], Pull: ['Pull', booleanField] })),
  ],
});

/** The manager that gets the request answers it, because that manager would build. */
export function buildsRoute({ reads }: Pick<Handlers<DeploymentManager>, 'reads'>): Route {
  return implement(
    'POST /shoal/stacks/{name}/builds',
    reads(async (view, request, { control: { builtImages } }) => {
      const asking = { view, stack: request.ref, caller: request.caller, signal: request.signal };
      const bases = basesIn(await request.json<unknown>());
      const [Digests, Services] = await Promise.all([
        Promise.all(bases.map(async (base) => (await builtImages.baseDigest(base, asking)) ?? '')),
        builtImages.services(asking),
      ]);
      return json({ Digests, Services });
    }),
  );
}

function basesIn(body: unknown): WantedBase[] {
  const { Bases = [] } = decodeBody(bodyField, body);
  if (Bases.length > BASES_MAX)
    throw invalid(`the builds read ${Bases.length} images, expected at most ${BASES_MAX}: split the stack`);
  const logins = loginsIn(body);
  return Bases.map(({ Image = '', Pull = false }) => ({ image: Image, pull: Pull, auth: logins.get(Image) }));
}
