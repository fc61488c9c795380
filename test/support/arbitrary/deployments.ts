import type * as types from '#proto/types/deployment.ts';
import type { FailedTask } from '#proto/types/verdict.ts';
import fc from '#test/support/fast-check.ts';
import { anyId, anyInteger, anyServiceSpec, count, flag, object, shortList, text, texts } from './specs.ts';

const stage = fc.constantFrom(
  'waiting',
  'fetching',
  'backing-up',
  'updating',
  'observing',
  'removing',
  'going-back',
);
const fileIds = shortList(anyId<'secret or config'>());

const spec = object<types.DeploymentSpec>(
  {
    services: fc.array(anyServiceSpec, { maxLength: 1 }),
    networks: shortList(anyId<'network'>()),
    secrets: fileIds,
    configs: fileIds,
    keepsOthers: flag,
    replaces: flag,
    observeMs: count,
  },
  {
    networkSpecs: shortList(text.map((name) => ({ name }))),
    inactive: texts,
    mayEnd: texts,
    keptLabels: shortList(object<types.KeptLabel>({ service: text, label: text }, { inFiles: text })),
    ignoresRequests: flag,
    backsUp: flag,
    restores: count,
    startedAtMs: count,
    message: text,
    gitCommit: text,
    imagesFrom: text,
    isConfined: fc.boolean(),
  },
);

const changedService = object<types.ChangedService>(
  {
    name: text,
    serviceId: anyId<'service'>(),
    action: fc.constantFrom('create', 'update', 'run', 'restart', 'remove'),
    atMs: fc.nat(),
  },
  {
    before: anyServiceSpec,
    isPending: flag,
    isLeft: flag,
    hasRun: flag,
    isKept: flag,
    isDeferred: flag,
    isCutShort: flag,
    wasStep: flag,
    requestsBefore: object({ requests: count, serverErrors: count }, {}),
  },
);

const failedTask = object<FailedTask>(
  { id: anyId<'task'>(), name: text },
  { node: text, exitCode: anyInteger },
);

const directoryVersions = fc.array(
  object<types.DirectoryVersion>({ volume: text, subpath: text, image: text }, {}),
  { maxLength: 1 },
);

export const anyDeploymentStatus = object<types.DeploymentStatus>(
  { stage, stageSinceMs: fc.nat(), changed: fc.array(changedService, { maxLength: 1 }) },
  {
    result: fc.constantFrom('succeeded', 'rolled-back', 'aborted', 'failed', 'replaced'),
    endedAtMs: fc.nat(),
    backedUpAtMs: count,
    abortRequested: flag,
    failure: object<types.DeploymentFailure>(
      { stage, message: text },
      { service: text, task: failedTask, logLines: texts },
    ),
    existing: texts,
    keptStarts: texts,
    unjudged: texts,
    movedPorts: texts,
    writesFiles: flag,
    files: directoryVersions,
    filesBefore: directoryVersions,
    goingBackError: text,
  },
);

export const anyDeployment = object<types.Deployment>(
  {
    id: anyId<'deployment'>(),
    version: count,
    createdAtMs: count,
    updatedAtMs: count,
    stack: fc.constantFrom('shop', 'blog'),
    number: count,
    spec,
    status: anyDeploymentStatus,
  },
  { author: text },
);

export const anyStack = object<types.Stack>(
  { id: text, version: count, createdAtMs: count, updatedAtMs: count },
  {
    expiry: object<types.StackExpiry>({ lifetimeMs: count, atMs: count }, { isVacant: flag }),
    preview: fc.record({ name: text, of: text }, { noNullPrototype: true }),
    removal: shortList(text).map((volumes) => ({ volumes })),
    isSuspended: flag,
  },
);
