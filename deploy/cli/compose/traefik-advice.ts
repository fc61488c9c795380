import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { NamedJson, StackJson } from '#proto/api/stacks.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { credentialHider } from '#proto/text/credentials.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { isTraefik } from '../traefik/entry-points.ts';
import { settingsOfLabels } from '../traefik/settings.ts';
import { type TranslatedService, translateTraefik } from '../traefik/translate.ts';
import { type ServiceContext, serviceNameOf } from './project.ts';
import { hasRouteLabels } from './route-labels.ts';

/** Warns each service that has labels of Traefik and no route, with the labels of the routes that would replace them. */
export function adviseRoutes(contexts: readonly ServiceContext[], stack: StackJson): void {
  const labelled = contexts.filter(({ service }) => hasTraefikLabels(service) && !hasRouteLabels(service));
  const [first] = labelled;
  if (first === undefined) return;
  const translated = translateTraefik(stack.Services.flatMap(specOf), {
    configs: (stack.Configs ?? []).map((Spec) => ({ Spec })),
    newNameOf: ({ name }) => shortName(first.project.stack, name),
    keepsPorts: true,
  });
  for (const context of labelled) {
    const own = translated.find(({ spec }) => spec.name === serviceNameOf(context.project, context.name));
    const advice = own && adviceOf(context, own);
    if (advice) context.warn('labels', advice, hasContainerLabels(context.service) ? 'warning' : 'detail');
  }
}

function hasTraefikLabels({ labels, deploy }: ServiceContext['service']): boolean {
  return settingsOfLabels({ ...labels, ...deploy?.labels }).size > 0;
}

/** Traefik works with the labels of a service on all nodes, but with those of containers only on its own. */
function hasContainerLabels({ labels }: ServiceContext['service']): boolean {
  return settingsOfLabels(labels).size > 0;
}

/** Under Compose, Traefik reads the labels of containers. A spec that cannot be decoded is left to the managers' checks. */
function specOf(json: NamedJson): ServiceSpec[] {
  try {
    const spec = decodeBody(serviceSpec, JSON.parse(JSON.stringify(json)));
    return [{ ...spec, labels: { ...spec.task.container.labels, ...spec.labels } }];
  } catch (error) {
    if (error instanceof ShoalError) return [];
    throw error;
  }
}

function adviceOf(
  { service }: ServiceContext,
  { spec, routeLabels, notes, secrets }: TranslatedService,
): string {
  const hide = credentialHider([spec]);
  const labels = Object.entries(routeLabels).map(
    ([label, value]) => `${label}: ${JSON.stringify(hide(`Labels.${label}`, value))}`,
  );
  const steps = secrets.map(({ before }) => `the users of basic authentication go into a secret: ${before}`);
  const lines = [...labels, ...[...steps, ...notes].map((note) => `# ${note}`)];
  if (lines.length === 0 || (labels.length === 0 && isTraefik(spec))) return '';
  const limit = hasContainerLabels(service) ? 'Traefik finds only the containers of its own node. ' : '';
  const offer =
    labels.length > 0
      ? "Shoal's routes can take Traefik's place, at ports 80 and 443 of the nodes, with these labels:"
      : "Shoal's routes cannot take Traefik's place with these labels as they are:";
  return [limit + offer, ...lines].join('\n    ');
}
