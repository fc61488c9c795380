import { NEW_STACK } from '#deploy/cli/compose/folders/places.ts';
import { type Translation, translate } from '#deploy/cli/compose/load.ts';
import { parseModel } from '#deploy/cli/compose/parse-output.ts';
import type { LocalFile, Project } from '#deploy/cli/compose/project.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { StackJson, StackProblem } from '#proto/api/stacks.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';

/** Translates a model in Compose's long form as the project `shop` in /srv/shop. */
export function translated(model: object, facts: Partial<Project> = {}): Translation {
  return translate({
    stack: 'shop',
    model: parseModel(JSON.stringify({ name: 'shop', ...model }).replaceAll('$', '$$$$')),
    directory: '/srv/shop',
    relativeBinds: new Map(),
    spellings: ['/srv/shop'],
    paths: new Map(),
    places: new Map(),
    running: NEW_STACK,
    variables: new Map(),
    createsHostPaths: false,
    ...facts,
  });
}

/** Translates a project with the one service `web`. */
export function translatedService(
  service: object,
  others: object = {},
  facts: Partial<Project> = {},
): Translation & { readonly spec: ServiceSpec } {
  const translation = translated({ services: { web: { image: 'web:1', ...service } }, ...others }, facts);
  return { ...translation, spec: specOf(translation.stack, 'web') };
}

/** Returns a service of the stack as the managers decode it. */
export function specOf({ Services }: StackJson, name: string): ServiceSpec {
  return decodeBody(
    serviceSpec,
    Services.find(({ Name }) => Name.endsWith(`_${name}`)),
  );
}

export function placesOf(problems: readonly StackProblem[]): string[] {
  return problems.map(({ Service, Key }) => [Service, Key].filter(Boolean).join(' '));
}

export function localFile(text: string, mode = 0o644): LocalFile {
  return { kind: 'file', data: Buffer.from(text), mode, uid: 1000, gid: 100 };
}
