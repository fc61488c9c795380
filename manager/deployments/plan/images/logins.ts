import { registryOf } from '#proto/types/image-name.ts';
import type { RegistryAuth, ServiceSpec } from '#proto/types/specs.ts';
import { keptDeployments } from '../../../orchestrator/stacks.ts';
import type { StoreView } from '../../../store/view.ts';
import { imagesOf } from './uses.ts';

/** An image (`name@digest`) with the login that a spec has for its registry. */
export interface ImageLogin {
  readonly reference: string;
  readonly auth: RegistryAuth;
}

/** Returns the logins of the images in use by digest. Those of services and unfinished deployments are the newest, and win. */
export function imageLogins(view: StoreView): Map<string, ImageLogin> {
  const services = [...view.services.all()];
  const stacks = new Set([...view.deployments.all()].map(({ stack }) => stack));
  const specs = [
    ...[...stacks].flatMap((stack) => keptDeployments(view, stack)).flatMap(({ spec }) => spec.services),
    ...services.flatMap(({ previousSpec }) => previousSpec ?? []),
    ...services.map(({ spec }) => spec),
    ...[...view.deployments.unfinished.all()].flatMap(({ spec }) => spec.services),
  ];
  return new Map(specs.flatMap(loginsOf).map((login) => [login.reference.replace(/^.*@/, ''), login]));
}

function loginsOf({ task }: ServiceSpec): ImageLogin[] {
  const { image, registryAuth: auth } = task.container;
  if (auth === undefined) return [];
  return imagesOf(task)
    .filter((reference) => reference.includes('@') && registryOf(reference) === registryOf(image))
    .map((reference) => ({ reference, auth }));
}
