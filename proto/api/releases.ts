import type { RegistryAuth } from '../types/specs.ts';
import { operation } from './operation.ts';

/* What stacks run, and how that differs from their deployments and from the tags of registries. */

/** The response of GET /shoal/stacks/{name}/release. */
export interface ReleaseView {
  /** The deployment in progress. With it, the images are no release yet. */
  readonly Unfinished?: number;
  readonly Services: readonly ReleasedService[];
}

export interface ReleasedService {
  /** The full name. */
  readonly Name: string;
  /** With its digest, unless the nodes resolve the tag. */
  readonly Image: string;
  /** The mounted images, and those with the files of a project, by their targets. */
  readonly Mounts: Readonly<Record<string, string>>;
  /** Those of these images that a node has; only with `stored`. */
  readonly Stored?: readonly string[];
  /** The successful deployment that has these images. Absent for a stack of `docker stack deploy`. */
  readonly Deployment?: number;
  readonly GitCommit?: string;
  /** Why the images are not those of a release: an update is unfinished, they were set by hand, or their deployment has failed. */
  readonly Doubt?: 'updating' | 'by-hand' | 'failed';
  readonly Drift?: DriftView;
  /** The value of the label `internal.shoal.bases`. */
  readonly Bases?: string;
}

/** A change by hand that the next deployment would undo. Scaling is none. */
export interface DriftView {
  readonly Stack: string;
  /** The full name. */
  readonly Service: string;
  readonly Change: 'changed' | 'added' | 'removed';
  /** The deployment from which the service differs. */
  readonly Deployment: number;
  /** The settings that differ, such as `TaskTemplate.ContainerSpec.Image`. */
  readonly Fields: readonly string[];
  /** Empty if the service was removed, or its history no longer has the change. */
  readonly Authors: readonly string[];
}

/** An index, a manifest, a config or a layer. */
export interface BlobJson {
  readonly Digest: string;
  readonly Size: number;
}

/** A tag that a service runs, or from which its build has started. */
export interface ImageTagView {
  readonly Service: string;
  readonly Stack?: string;
  readonly Tag: string;
  readonly IsBase: boolean;
  /** `outdated`: the tag now has another digest. */
  readonly State: 'current' | 'outdated' | 'unknown';
  /** Why the state is unknown. */
  readonly Reason?: string;
  /** The command that updates the service. */
  readonly Next?: string;
  readonly CheckedAt?: string;
}

export const RELEASE_ROUTES = {
  /** Lists the tags of all services, or of a `stack`, with the result of their last check. Asks no registry. */
  'GET /shoal/images/tags': operation<{ query: { stack?: string }; reply: readonly ImageTagView[] }>('view'),
  /** Checks these tags now, and lists them. `RegistryAuth` has logins by tag, which are tried before those of the services. */
  'POST /shoal/images/check': operation<{
    query: { stack?: string };
    body: { RegistryAuth?: Readonly<Record<string, RegistryAuth>> };
    reply: readonly ImageTagView[];
  }>('deploy'),
  /** Returns the images that the services of a stack run, with their deployments. */
  'GET /shoal/stacks/{name}/release': operation<{ query: { stored?: boolean }; reply: ReleaseView }>(
    'deploy',
  ),
  /** Lists the blobs of the stack's `image` (a digest), for the platforms that nodes have. */
  'GET /shoal/stacks/{name}/export': operation<{
    query: { image: string };
    reply: readonly BlobJson[];
  }>('deploy'),
  /** Returns one `blob` of the stack's `image`. */
  'POST /shoal/stacks/{name}/export': operation<{
    query: { image: string; blob: string };
    streams: 'application/octet-stream';
  }>('deploy'),
};
