import { operation } from './operation.ts';

/** The response of GET /shoal/stacks/{name}/builder. */
export interface BuilderView {
  readonly NodeID: string;
  readonly Hostname: string;
  /** Whether the client can build on the connection that it has, without `POST /shoal/builders/{id}/connect`. */
  readonly IsLocal: boolean;
  /** Such as `linux/amd64`. */
  readonly Platform: string;
  /** Why this node was chosen, for the user. */
  readonly Reason: string;
  readonly Warnings: readonly string[];
  /** Why no node may build. The other fields then describe the manager that has responded. */
  readonly Problem?: string;
}

export interface BuilderQuery {
  /** The stack of which this one is a preview. */
  readonly of?: string;
  /** The ids of nodes that the client could not reach. */
  readonly without?: readonly string[];
  /** The client builds, and the manager only receives the images. */
  readonly upload?: boolean;
}

/** The response of POST /shoal/uploads/image. */
export interface UploadedImageView {
  /** The diff ids of the layers that this node lacks. With any, nothing was stored. */
  readonly Missing: readonly string[];
  /** The digest of the stored image's manifest. */
  readonly Digest?: string;
}

export const BUILD_ROUTES = {
  /** Returns the node that should build the images of a stack: a worker for a member, and otherwise a manager. */
  'GET /shoal/stacks/{name}/builder': operation<{ query: BuilderQuery; reply: BuilderView }>('build'),
  /** Takes over the connection like an attach, and serves requests with the right `build` on it, for builds on that node. */
  'POST /shoal/builders/{id}/connect': operation<{ streams: 'tcp' }>('build'),
  /** Stores the image with this `Config` (base64) under the names `t`, or returns the layers that are `Missing` for that. */
  'POST /shoal/uploads/image': operation<{
    query: { t: readonly string[] };
    body: { Config: string };
    reply: UploadedImageView;
  }>('build'),
  /** Stores the archive of a layer, compressed or not. A prune removes it unless an image has it by then. */
  'POST /shoal/uploads/layer': operation<{ takes: 'application/x-tar'; reply: { DiffID: string } }>('build'),
  /** Stores the index or manifest `Digest` with its `Blobs` under the name `t`, or returns the blobs that are `Missing` for that. */
  'POST /shoal/uploads/copy': operation<{
    query: { t: string };
    body: { Digest: string; Blobs: readonly string[] };
    reply: { Missing: readonly string[] };
  }>('build'),
  /** Stores a blob with this `digest`. A prune removes it unless an image has it by then. */
  'POST /shoal/uploads/blob': operation<{ query: { digest: string }; takes: 'application/octet-stream' }>(
    'build',
  ),
};
