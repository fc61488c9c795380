import type { DeploymentRequest, StackPlanView } from '#proto/api/stacks.ts';
import { asWarning } from '#proto/text/deployment-problems.ts';
import { CLUSTER_DOMAIN } from '#proto/types/access/image-names.ts';
import { type Preview, previewImagePrefixOf } from '#proto/types/previews.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { LoadedStack } from '../compose/load.ts';
import { acceptedPulls, policiesFor } from './build/pulls.ts';
import { buildFor, imageOf } from './build/run-builds.ts';
import type { Promotion, Run } from './deploy-run.ts';
import { gitCommitOf } from './git-commit.ts';
import { credentialsFor } from './registry-credentials.ts';
import type { StackClient } from './stack-client.ts';

/* Makes the request of `shoal deploy`, and asks for its plan. */

/** Returns the start of the names that the user may give to images; empty if no name needs one. */
export async function imagePrefixOf({ loaded, stack, preview }: Run): Promise<string> {
  const names = loaded.builds.flatMap(({ image, build }) => [image, ...(build.tags ?? [])]);
  return names.every((name) => name.startsWith(`${CLUSTER_DOMAIN}/`)) ? '' : await prefixOf(stack, preview);
}

export async function prefixOf(stack: StackClient, preview: Preview | undefined): Promise<string> {
  const prefix = await stack.imagePrefix();
  return preview ? previewImagePrefixOf(stack.name, prefix) : prefix;
}

export async function planOf({ stack, loaded }: Run, request: DeploymentRequest): Promise<StackPlanView> {
  return loaded.decrypted.hideInPlan(await stack.plan(request));
}

/** Returns the services whose images a plan must not look up. */
function uncopiedOf({ name, stack }: LoadedStack, { images, problems }: Promotion): string[] {
  const copied = new Set(images.filter(({ copy }) => copy).map(({ service }) => service));
  return stack.Services.map(({ Name }) => Name).filter(
    (each) => copied.has(each) || problems.some(({ Service }) => Service === shortName(name, each)),
  );
}

export async function requestOf(run: Run): Promise<DeploymentRequest> {
  const { stack, builds, directory } = run.loaded;
  const { keepOrphans, replace = false, observe, ignoreRequests, backup, message, expires } = run.opts;
  const local = run.promotion?.images.filter(({ isLocal, target }) => isLocal && target === undefined) ?? [];
  const pulled = stack.Services.filter(
    (service) => !buildFor(service, builds) && !local.some((each) => each.service === service.Name),
  );
  const [credentials, commit] = await Promise.all([
    credentialsFor(pulled.map(imageOf)),
    gitCommitOf(directory),
  ]);
  run.notices.add(credentials.warnings.map(asWarning));
  const logins = pulled.flatMap((service) => {
    const auth = credentials.byImage.get(imageOf(service));
    return auth === undefined ? [] : [[service.Name, auth] as const];
  });
  return {
    ...stack,
    PullPolicies: policiesFor(run.loaded, run.opts),
    ...(run.promotion && { Unbuilt: uncopiedOf(run.loaded, run.promotion) }),
    Accept: [...(run.opts.accept ?? []), ...acceptedPulls(run.loaded, run.opts)],
    RegistryAuth: Object.fromEntries(logins),
    KeepOthers: keepOrphans || run.opts.only !== undefined,
    Replace: replace,
    ...(observe !== undefined && { Observe: observe }),
    ...(ignoreRequests && { IgnoreRequests: true }),
    ...(backup !== undefined && (backup ? { Backup: true } : { NoBackup: true })),
    ...(message && { Message: message }),
    ...(commit && { GitCommit: commit }),
    ...(expires !== undefined && { Expires: expires }),
    ...(run.preview && { Preview: { Name: run.preview.name, Of: run.preview.of } }),
  };
}
