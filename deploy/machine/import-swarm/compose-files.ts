import { shellLine } from '#proto/base/text.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { given, type Report } from '../../cli/compose/json.ts';
import type { ComposedFile, SwarmFile } from '../../cli/traefik/files.ts';
import { fileNameOf } from '../../cli/traefik/files.ts';
import { entryOptions, isScoped, ownLabels } from './stack-names.ts';

/** Converts a secret. The API does not return its data, so it has to be created before the stack. */
export function composeSecret({ Spec }: SwarmFile, report: Report): ComposedFile {
  if (Spec.Driver)
    report(`secret ${Spec.Name}: its driver ${Spec.Driver.Name} is a plugin; Shoal stores the data itself`);
  return { entry: { external: true, name: Spec.Name }, before: creation('secret', Spec, 'FILE') };
}

/** Converts a config that the stack uses under this key. Its data becomes a file beside the stack file. */
export function composeConfig({ Spec }: SwarmFile, stack: string, key: string): ComposedFile {
  const { Name: name, Data = '', Labels, Templating } = Spec;
  const file = { path: `configs/${fileNameOf(name)}`, data: Buffer.from(Data, 'base64') };
  if (stackOf(Labels) !== stack)
    return { entry: { external: true, name }, before: creation('config', Spec, file.path), file };
  const entry = given({
    name: isScoped(stack, name, key) ? undefined : name,
    file: `./${file.path}`,
    labels: ownLabels(Labels),
    template_driver: Templating?.Name,
  });
  return { entry: entry ?? {}, file };
}

function creation(
  kind: 'secret' | 'config',
  { Name, Labels, Templating }: SwarmFile['Spec'],
  path: string,
): string {
  return shellLine([
    ...['docker', kind, 'create'],
    ...entryOptions('--label', ownLabels(Labels)),
    ...(Templating?.Name ? ['--template-driver', Templating.Name] : []),
    Name,
    path,
  ]);
}
