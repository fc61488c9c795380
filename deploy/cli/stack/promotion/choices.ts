import type { ReleasedService, ReleaseView } from '#proto/api/releases.ts';
import type { NamedJson } from '#proto/api/stacks.ts';
import { withShortDigests } from '#proto/base/text.ts';
import { tryParseReference } from '#proto/image/reference.ts';
import { Findings, type Report } from '#proto/text/deployment-problems.ts';
import { driftText } from '#proto/text/drift.ts';
import { CLUSTER_DOMAIN, nameBelow } from '#proto/types/access/image-names.ts';
import { parseImageName, pinnedName } from '#proto/types/image-name.ts';
import { shortName } from '#proto/types/stacks.ts';
import { parseFilesTag } from '#proto/types/volumes/folders.ts';
import type { StackBuild } from '../../compose/builds.ts';
import type { LoadedStack } from '../../compose/load.ts';
import { recipesOf } from '../build/recipe.ts';
import { buildFor, buildNamed, imageMountsOf, imageOf } from '../build/run-builds.ts';
import { filesByTargetOf } from '../folders/folder-images.ts';

/* Decides which image each service gets in a promotion. Pure. */

export interface Releases {
  /** The name of the source stack, and how the user has written it. */
  readonly stack: string;
  readonly shown: string;
  readonly source: ReleaseView;
  /** What the stack that is deployed runs now. */
  readonly own: readonly ReleasedService[];
}

type Files = Pick<LoadedStack, 'name' | 'stack' | 'builds' | 'uploads'>;

/** The place of an image: a service runs it, or mounts it at `target`. */
interface Slot {
  /** The full name. */
  readonly service: string;
  readonly target: string | undefined;
  /** The name in the files. */
  readonly written: string;
  readonly build: StackBuild | undefined;
}

export interface Choice extends Slot {
  /** `NAME:TAG@DIGEST`. */
  readonly image: string;
  /** Absent for a service that only these files have. */
  readonly from?: ReleasedService;
  /** `nothing`: the service has the image, or the source has not. `pull`: a copy unless the cluster gets it by its name. */
  readonly needs: 'nothing' | 'pull' | 'copy';
}

const DOUBTS: Readonly<Record<NonNullable<ReleasedService['Doubt']>, string>> = {
  updating: 'has an unfinished update: wait for its end, or deploy that stack again',
  'by-hand': 'has an image that was set by hand: deploy that stack again',
  failed: 'has the image of a deployment that has failed: deploy that stack again, or roll it back',
};

/** Returns a choice for each image of the files, or a problem. Directories of the project are no such images. */
export function chooseImages(files: Files, releases: Releases): { choices: Choice[]; findings: Findings } {
  const findings = new Findings(files.name);
  const source = new Map(
    releases.source.Services.map((each) => [shortName(releases.stack, each.Name), each]),
  );
  const own = new Map(releases.own.map((each) => [each.Name, each]));
  const slots = files.stack.Services.flatMap((service) => slotsOf(service, files));
  const matches = new Map(
    slots.map((slot) => [slot, matchOf(slot, source.get(shortName(files.name, slot.service)))]),
  );
  const recipes = new Map(recipesOf(files.builds).flatMap((each) => each.services.map((one) => [one, each])));
  const alike = Map.groupBy(slots, ({ build, written }) => (build && recipes.get(build)) ?? written);
  const choices = [...alike.values()].flatMap((group) => {
    const shared = sharedMatchOf(group.flatMap((slot) => matches.get(slot) ?? []));
    return group.flatMap((slot) => {
      const context = { files, shown: releases.shown, own: own.get(slot.service) };
      const [match, report] = [matches.get(slot) ?? shared, findings.reportFor(slot.service)];
      return (match ? promoted(slot, match, context, report) : unmatched(slot, context, report)) ?? [];
    });
  });
  for (const service of files.stack.Services) {
    const from = source.get(shortName(files.name, service.Name));
    if (from) compareSettings(service, from, releases.shown, findings.reportFor(service.Name));
  }
  return { choices, findings };
}

function slotsOf(service: NamedJson, { builds, uploads }: Files): Slot[] {
  const mounts = Object.entries(imageMountsOf(service))
    .filter(([, written]) => !uploads.some(({ image }) => written.includes(`/${image}`)))
    .map(([target, written]) => ({ target, written, build: buildNamed(written, builds) }));
  const main = { target: undefined, written: imageOf(service), build: buildFor(service, builds) };
  return [main, ...mounts].map((slot) => ({ service: service.Name, ...slot }));
}

interface Match {
  readonly from: ReleasedService;
  readonly image: string;
}

function imageAt({ target }: Slot, service: ReleasedService | undefined): string | undefined {
  return target === undefined ? service?.Image : service?.Mounts[target];
}

/** One name may stand for different programs, such as a mail catcher in staging and a relay in production. */
function matchOf(slot: Slot, from: ReleasedService | undefined): Match | undefined {
  const image = imageAt(slot, from);
  return from && image && (slot.build || isSameRepository(image, slot.written)) ? { from, image } : undefined;
}

/** Returns the image of the services with the same build or image name, if they agree. */
function sharedMatchOf(matches: readonly Match[]): Match | undefined {
  return new Set(matches.map(({ image }) => digestOf(image))).size === 1 ? matches[0] : undefined;
}

/** Each environment may have a registry or a project of its own, and a member's copy has the project in its name. */
function isSameRepository(running: string, written: string): boolean {
  const path = pathOf(running);
  return [written, nameBelow(`${CLUSTER_DOMAIN}/project/`, written)].some((each) => pathOf(each) === path);
}

function pathOf(image: string): string {
  const { domain, path = image } = tryParseReference(image) ?? {};
  return path.replace(domain === CLUSTER_DOMAIN ? /^[^/]+\// : /^library\//, '');
}

export function digestOf(image: string | undefined): string | undefined {
  return parseImageName(image ?? '')?.digest;
}

interface Context {
  readonly files: Files;
  readonly shown: string;
  readonly own: ReleasedService | undefined;
}

function promoted(slot: Slot, { from, image }: Match, context: Context, report: Report): Choice | undefined {
  const { files, shown, own } = context;
  const [name, written] = [parseImageName(image), parseImageName(slot.written)];
  const refuse = (text: string): undefined => void report.refuse('image', `${from.Name} of ${shown} ${text}`);
  if (from.Doubt) return refuse(DOUBTS[from.Doubt]);
  if (name?.digest === undefined) return refuse(`has ${image} without a digest: add one in the files`);
  if (written === undefined) return void report.refuse('image', `${slot.written} is no valid image name`);
  const tag = slot.build ? written.tag : name.tag;
  const wanted = pinnedName({ name: written.name, ...(tag && { tag }) }, name.digest);
  if (!slot.build && wanted !== pinnedName(written, written.digest ?? name.digest))
    report.warn(
      'image',
      withShortDigests(`the files name ${slot.written}, but it gets ${wanted} of ${shown}`),
    );
  const present = imageAt(slot, own) ?? '';
  const isSame = digestOf(present) === name.digest && own?.Stored?.includes(present);
  if (isSame) return { ...slot, from, image: present, needs: 'nothing' };
  const mayPull = files.stack.PullPolicies?.some(({ Service }) => Service === slot.build?.fullName);
  return { ...slot, from, image: wanted, needs: slot.build && !mayPull ? 'copy' : 'pull' };
}

/** Such a service needs no lookup if the files name its digest, or it already runs their tag. */
function unmatched(slot: Slot, { shown, own }: Context, report: Report): Choice | undefined {
  const { written, build } = slot;
  const [name, present] = [parseImageName(written), imageAt(slot, own)];
  if (name?.digest !== undefined) return { ...slot, image: written, needs: 'nothing' };
  if (!build && name && present === pinnedName(name, digestOf(present) ?? '')) {
    report.warn('image', `${shown} has no ${written} for it, so it keeps its image`, 'note');
    return { ...slot, image: present, needs: 'nothing' };
  }
  const advice = build
    ? 'add the service there, or leave it out with --only'
    : 'add a digest to that name, or first deploy the service with --only and without --images-from';
  return void report.refuse('image', `${shown} has no ${build ? 'image' : written} for it: ${advice}`);
}

function compareSettings(service: NamedJson, from: ReleasedService, shown: string, report: Report): void {
  if (from.Drift && !from.Doubt)
    report.warn('', `in ${shown}, ${driftText(from.Drift)}. Only its images are promoted`);
  for (const [target, image] of Object.entries(filesByTargetOf(service))) {
    const [here, there] = [image, from.Mounts[target]].map((each = '') => parseFilesTag(each)?.fingerprint);
    if (here && there && here !== there)
      report.warn(
        'volumes',
        `${target} gets the files of this checkout, which differ from those of ${shown}`,
      );
  }
}
