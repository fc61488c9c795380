import { isUtf8 } from 'node:buffer';
import type { FileFilter } from './checkout/checkout.ts';
import { type ComposeBuild, type ComposeDataReference, entryOf } from './model.ts';
import { imageNameOf, type ServiceContext, serviceNameOf } from './project.ts';
import { readFile, readVariable } from './secrets-and-configs.ts';

/** An image to build before the deployment. */
export interface StackBuild {
  /** The name in the Compose file. */
  readonly service: string;
  readonly fullName: string;
  readonly image: string;
  /** The section `build` in its long form, with absolute paths. Numbers are text. */
  readonly build: ComposeBuild;
  readonly platform?: string;
  readonly secrets: readonly BuildSecret[];
  /** Limits the files of its contexts. */
  readonly filter?: FileFilter;
}

/** Has either the absolute path of a file, or the value of a variable. */
export interface BuildSecret {
  readonly id: string;
  readonly file?: string;
  readonly value?: string;
}

export function buildsOf(context: ServiceContext): StackBuild[] {
  const { build, platform } = context.service;
  if (build === undefined) return [];
  return [
    {
      service: context.name,
      fullName: serviceNameOf(context.project, context.name),
      image: imageNameOf(context.project.model, context.name, context.service),
      build,
      ...(platform === undefined ? {} : { platform }),
      ...(context.project.isTracked && { filter: context.project.isTracked }),
      secrets: (build.secrets ?? []).flatMap((reference) => secretOf(context, reference)),
    },
  ];
}

function secretOf(
  context: ServiceContext,
  { source, target: id = source }: ComposeDataReference,
): BuildSecret[] {
  const refuse = (message: string): void => context.refuse('build.secrets', `${source}: ${message}`);
  const { file, environment } = entryOf(context.project.model.secrets, source) ?? {};
  if (environment !== undefined) return [{ id, value: readVariable(context.project, environment, refuse) }];
  const plain = context.project.decrypted?.get(file ?? '');
  if (plain !== undefined && isUtf8(plain) && !plain.includes(0))
    return [{ id, value: Buffer.from(plain).toString() }];
  if (plain !== undefined)
    refuse(
      'a build gets a decrypted secret as an environment variable, so it must be text: encode it, as with base64',
    );
  else if (file === undefined)
    refuse('a build cannot read secrets of the cluster: give it a `file` or `environment`');
  else if (readFile(context.project, file, refuse)) return [{ id, file }];
  return [];
}
