import type { ImageJson } from '#proto/api/docker.ts';
import { refused } from '#proto/base/errors.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { imagePrefixOf } from '#proto/types/access/image-names.ts';
import type { Node } from '#proto/types/objects.ts';
import { callNode, type NodeCallModules, nameOf, wholeBody } from '../../api/node-call.ts';
import type { StoreView } from '../../store/view.ts';
import { takesImageCalls } from '../plan/images/reachable.ts';
import { usedImages } from '../plan/images/uses.ts';

interface ImageRemoval {
  readonly project: string;
  /** The digests of images that services run, or may run after a rollback. */
  readonly used: ReadonlyMap<string, unknown>;
  readonly signal: AbortSignal;
}

const REMOVAL_MS_MAX = 60_000;

/**
 * Removes the tags of a project's unused images. An image's name says whose it is, so a later project with the same name would
 * get them. `after` is the state without the project. Throws FAILED_PRECONDITION if a manager, whose tags decide, is not ready.
 */
export async function removeProjectImages(
  { project, after }: { readonly project: string; readonly after: StoreView },
  modules: NodeCallModules,
): Promise<void> {
  const nodes = [...after.nodes.all()];
  const absent = nodes.find(({ role, status }) => role === 'manager' && status.state !== 'ready');
  if (absent !== undefined)
    throw refused(
      `project ${project} cannot be removed, because manager ${nameOf(absent)} is not ready and may have its images: start or demote that manager`,
    );
  const removal = { project, used: usedImages(after), signal: AbortSignal.timeout(REMOVAL_MS_MAX) };
  await Promise.all(nodes.filter(takesImageCalls).map((node) => removeOnNode(node, removal, modules)));
}

async function removeOnNode(
  node: Node,
  { project, used, signal }: ImageRemoval,
  modules: NodeCallModules,
): Promise<void> {
  const call = async (method: string, target: string): Promise<string> => {
    const { head } = await callNode(node, { caller: ADMINISTRATOR, method, target, signal }, modules);
    const text = (await wholeBody(node, head)).toString();
    if (head.statusCode === 200) return text;
    throw refused(
      `project ${project} cannot be removed, because node ${nameOf(node)} keeps its images: ${text.trim()}. If that node runs an older release, upgrade it`,
    );
  };
  const images = JSON.parse(await call('GET', '/images/json')) as readonly ImageJson[];
  const tags = images
    .filter(({ RepoDigests }) => !RepoDigests?.some((reference) => used.has(reference.split('@')[1] ?? '')))
    .flatMap(({ RepoTags }) => RepoTags ?? [])
    .filter((tag) => tag.startsWith(imagePrefixOf(project)));
  for (const tag of tags) await call('DELETE', `/images/${tag}?force=1`);
}
