import { ApiError, callApi } from '#proto/api/client.ts';
import type { ReleaseView } from '#proto/api/releases.ts';
import type { StackJson } from '#proto/api/stacks.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import { imagePrefixOf, nameBelow } from '#proto/types/access/image-names.ts';
import { BASES_LABEL, formatBases, parseBases } from '#proto/types/build-bases.ts';
import { checkStackName } from '#proto/types/stacks.ts';
import { addressOfContext, clientAt } from '../../context.ts';
import type { EngineClient } from '../../engine-client.ts';
import { errorText } from '../../error-text.ts';
import { unlessNotFound } from '../../progress/retry.ts';
import { withImages } from '../build/run-builds.ts';
import { prefixOf } from '../deploy-request.ts';
import type { PromotedImage, Run } from '../deploy-run.ts';
import { authHeadersOf, credentialsFor } from '../registry-credentials.ts';
import { PLAN_PATIENCE_MS, StackClient } from '../stack-client.ts';
import { type Choice, chooseImages, digestOf } from './choices.ts';

/** For an administrator's copies. Their tags must not hide those of a registry, or move those of another stack. */
const OF_ADMINISTRATORS = imagePrefixOf('project.copies');

/** Applies `--images-from`: returns the run with the digests of the source, and without builds. Changes nothing. */
export async function withPromotedImages(run: Run, shown: string): Promise<Run> {
  const { loaded } = run;
  const { stack, client } = sourceOf(shown, run);
  const [source, own, prefix] = await Promise.all([
    settledRelease(new StackClient(stack, client), shown),
    unlessNotFound(run.stack.ask('GET /shoal/stacks/{name}/release', { query: { stored: true } })),
    prefixOf(run.stack, run.preview),
  ]);
  const { choices, findings } = chooseImages(loaded, { stack, shown, source, own: own?.Services ?? [] });
  const unpulled = await unpulledOf(choices, run.client);
  const images = withCopies(choices, ({ needs, image }) => needs === 'copy' || unpulled.has(image), prefix);
  return {
    ...run,
    loaded: {
      ...loaded,
      stack: withChosenImages(loaded.stack, images),
      builds: [],
      warnings: [...loaded.warnings, ...findings.warnings],
    },
    promotion: { shown, stack, client, images, problems: findings.problems, unpulled },
  };
}

function sourceOf(shown: string, run: Run): { stack: string; client: EngineClient } {
  const at = shown.lastIndexOf('/');
  const stack = shown.slice(at + 1);
  checkStackName(stack);
  const address = at < 0 ? run.address : addressOfContext(shown.slice(0, at), '--images-from');
  if (address === run.address && stack === run.stack.name)
    throw invalid(
      `--images-from names ${stack}, the stack that is deployed: expected another stack, or CONTEXT/${stack} for another cluster`,
    );
  return { stack, client: address === run.address ? run.client : clientAt(address) };
}

async function settledRelease(stack: StackClient, shown: string): Promise<ReleaseView> {
  const release = await stack.ask('GET /shoal/stacks/{name}/release', {}).catch((cause: unknown) => {
    throw refused(`--images-from ${shown}: ${errorText(cause)}`, { cause });
  });
  if (release.Unfinished === undefined) return release;
  const context = shown === stack.name ? '' : ` --context ${shown.slice(0, shown.lastIndexOf('/'))}`;
  throw refused(
    `--images-from ${shown}: its deployment ${release.Unfinished} has not ended. Wait for it: shoal stack wait ${stack.name}${context}`,
  );
}

/** Returns the images that neither the cluster's nodes nor their registries give to the user, each with the reason. */
async function unpulledOf(choices: readonly Choice[], client: EngineClient): Promise<Map<string, string>> {
  const images = [...new Set(choices.filter(({ needs }) => needs === 'pull').map(({ image }) => image))];
  const { byImage } = await credentialsFor(images);
  const failures = images.map(async (name): Promise<[string, string][]> => {
    const headers = authHeadersOf(byImage.get(name));
    try {
      await callApi(client, 'GET /distribution/{name*}/json', {
        name,
        headers,
        signal: AbortSignal.timeout(PLAN_PATIENCE_MS),
      });
      return [];
    } catch (error) {
      return [[name, error instanceof ApiError ? error.message : errorText(error)]];
    }
  });
  return new Map((await Promise.all(failures)).flat());
}

/** A member's service must name a copy by its tag, and each tag can have only one digest. */
function withCopies(
  choices: readonly Choice[],
  isCopied: (choice: Choice) => boolean,
  prefix: string,
): PromotedImage[] {
  const digests = new Map<string, string>();
  return choices.map((choice) => {
    if (!isCopied(choice))
      return { ...choice, isLocal: choice.build !== undefined && choice.needs === 'nothing' };
    const [digest, [written = '']] = [digestOf(choice.image) ?? '', choice.image.split('@')];
    const plain = nameBelow(prefix || OF_ADMINISTRATORS, written);
    const tag = digests.getOrInsert(plain, digest) === digest ? plain : `${plain}-${digest.slice(-12)}`;
    const image = prefix === '' ? choice.image : `${tag}@${digest}`;
    return {
      ...choice,
      image,
      isLocal: choice.build !== undefined,
      copy: { tag, digest, ...(choice.needs === 'pull' && { of: choice.image }) },
    };
  });
}

function withChosenImages(
  { PullPolicies: _, ...stack }: StackJson,
  images: readonly PromotedImage[],
): StackJson {
  const byService = Map.groupBy(images, ({ service }) => service);
  const Services = stack.Services.map((service) => {
    const own = byService.get(service.Name) ?? [];
    const at = (target: string | undefined): string | undefined =>
      own.find((each) => each.target === target)?.image;
    const bases = own.flatMap(({ image, from }) =>
      [...parseBases(from?.Bases)].filter(([digest]) => digest === digestOf(image)),
    );
    const Labels = {
      ...service.Labels,
      ...(bases.length > 0 && { [BASES_LABEL]: formatBases(new Map(bases)) }),
    };
    return withImages({ ...service, Labels }, at(undefined), ({ Target = '' }) => at(Target));
  });
  return { ...stack, Services };
}
