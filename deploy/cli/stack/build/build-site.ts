import { randomUUID } from 'node:crypto';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BuilderView } from '#proto/api/builds.ts';
import { ApiError } from '#proto/api/client.ts';
import type { StackProblem } from '#proto/api/stacks.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { EngineClient } from '../../engine-client.ts';
import type { BuildOrder } from './build-order.ts';
import { type Builder, type Connected, findBuilder, probe } from './builder.ts';
import { BuildError, buildOnly, runBuildx } from './buildx.ts';
import { buildxCall } from './buildx-arguments.ts';
import { ownDockerAddress, removeTag, requireOwnDocker, saveImage } from './own-docker.ts';
import { type Recipe, tagsOf, withPrefix } from './recipe.ts';
import { type BuildImage, onDaemon } from './run-builds.ts';
import { sendImage } from './send-image.ts';

/** Where the images of a deployment are built: on a node, or with the user's Docker. */
export interface BuildSite {
  /** The manager that will have the images. */
  readonly client: EngineClient;
  /** Follows "Building STACK". */
  readonly description: string;
  readonly warnings: readonly string[];
  /** Returns why these builds cannot run here. */
  problemsOf(order: BuildOrder): StackProblem[];
  open(order: BuildOrder): Promise<BuildImage>;
}

export interface SiteOpts {
  readonly buildOn: string | undefined;
  /** The stack of which this one is a preview. */
  readonly of: string | undefined;
}

export async function findBuildSite(connected: Connected, { buildOn, of }: SiteOpts): Promise<BuildSite> {
  const query = of === undefined ? {} : { of };
  if (buildOn === undefined) return onNode(await findBuilder(connected, query));
  const address = ownDockerAddress(buildOn, connected.address);
  await requireOwnDocker(address);
  const { view, client } = await findBuilder(connected, { ...query, upload: true });
  return {
    client,
    description: ` with the Docker of ${buildOn}, for ${view.Platform}. Images go to ${view.Hostname}: ${view.Reason}`,
    warnings: view.Warnings,
    problemsOf: severalPlatforms,
    open: async (order) => onOwnDocker(order, { address, view, client }),
  };
}

function onNode({ view, client, address }: Builder): BuildSite {
  return {
    client,
    description: ` on ${view.Hostname}: ${view.Reason}`,
    warnings: view.Warnings,
    problemsOf: (order) => (view.Problem && order.size > 0 ? [{ Key: 'build', Message: view.Problem }] : []),
    open: async () => {
      const losses: string[] = [];
      const opened = await address((cause) => {
        losses.push(`A connection to ${view.Hostname} has failed: ${messageOf(cause)}`);
      });
      return onDaemon((call, opts) => {
        // A connection that failed before this build began is not its cause.
        const earlier = losses.length;
        return runBuildx(call, { ...opts, address: opened }).catch((error: unknown) => {
          const lost = losses.slice(earlier).at(-1);
          return blameLostNode(lost ? withSentence(error, lost) : error, { view, client }, opts.signal);
        });
      });
    },
  };
}

/** Throws the error of a build or upload, and adds if its node does not respond. A busy one may only be slow. */
async function blameLostNode(
  error: unknown,
  { view, client }: Pick<Builder, 'view' | 'client'>,
  signal: AbortSignal,
): Promise<never> {
  if (!signal.aborted)
    await probe(client).catch((silence: unknown) => {
      if (silence instanceof ApiError && silence.status < 500) return;
      const advice = `Node ${view.Hostname} does not respond now: if "shoal status" shows it as down, deploy again`;
      throw withSentence(error, advice);
    });
  throw error;
}

function withSentence(error: unknown, sentence: string): BuildError {
  return new BuildError(`${messageOf(error)}. ${sentence}`, error instanceof BuildError ? error.output : []);
}

function severalPlatforms(order: BuildOrder): StackProblem[] {
  const Message = '--build-on builds an image for one platform: name only one, or build in the cluster';
  return [...order.keys()]
    .filter(({ build }) => (build.platforms?.length ?? 0) > 1)
    .flatMap(({ services }) =>
      services.map(({ service }) => ({ Service: service, Key: 'build.platforms', Message })),
    );
}

interface Upload {
  readonly address: string;
  readonly view: BuilderView;
  readonly client: EngineClient;
}

/** Images keep the names of the files in the user's Docker, where later builds find them. The prefix is for the cluster. */
function onOwnDocker(order: BuildOrder, { address, view, client }: Upload): BuildImage {
  const builds = [...order.keys()].flatMap(({ services }) => services);
  const imageOf = (name: string): string => builds.find(({ service }) => service === name)?.image ?? name;
  // One image at a time, so that a layer that several have is sent once.
  const uploads = new Mutex();
  return async ({ recipe, prefix }, opts) => {
    const platform = platformOf(recipe) ?? view.Platform;
    // Another job on the same Docker may move the other tags.
    const tag = `shoal-upload:${randomUUID()}`;
    const build = { ...recipe.build, platforms: [platform], tags: [...(recipe.build.tags ?? []), tag] };
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(() => removeTag(address, tag));
    await buildOnly(buildxCall({ ...recipe, build }, imageOf), { ...opts, address });
    opts.onStep('saving the image');
    return await uploads.run(async () => {
      using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-image-'));
      const image = await saveImage(address, tag, folder.path, opts.signal);
      const names = tagsOf(withPrefix(recipe, prefix));
      return await sendImage(image, client, { ...opts, names, platform }).catch((cause: unknown) => {
        const error = refused(`its image was not sent to ${view.Hostname}: ${messageOf(cause)}`, { cause });
        return blameLostNode(error, { view, client }, opts.signal);
      });
    });
  };
}

function platformOf({ build, platform }: Recipe): string | undefined {
  return build.platforms?.[0] ?? platform ?? (process.env['DOCKER_DEFAULT_PLATFORM'] || undefined);
}
