import type { Transport } from '#proto/api/client.ts';
import { invalid } from '#proto/base/errors.ts';
import { type Preview, previewStackOf } from '#proto/types/previews.ts';
import { checkStackName } from '#proto/types/stacks.ts';
import { type PreviewPlace, projectNameOf } from '../compose/project-files.ts';
import { StackClient } from './stack-client.ts';

/** Returns the preview with this name of the stack `of`, by default of the project that `location` leads to. */
export function previewOf(
  name: string,
  of: string | undefined,
  location: Parameters<typeof projectNameOf>[0],
): Preview {
  const stack = of ?? projectNameOf(location);
  if (name === '') throw invalid('--preview has an empty name: expected that of a branch, or any other');
  if (stack === undefined)
    throw invalid(`there is no compose.yaml in ${location.cwd} or above it: name the stack of the preview`);
  checkStackName(stack);
  return { name: name.toWellFormed(), of: stack };
}

/** Asks the managers where a preview's hosts go. */
export async function placeOf(preview: Preview, client: Transport): Promise<PreviewPlace> {
  const stack = new StackClient(previewStackOf(preview), client);
  const { Project, Domain, HttpsPort } = await stack.ask('GET /shoal/stacks/{name}/preview', {});
  return { ...preview, project: Project, domain: Domain, httpsPort: HttpsPort };
}
