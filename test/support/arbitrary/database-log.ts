import type * as types from '#proto/types/volumes/database-log.ts';
import type { VolumeStamp } from '#proto/types/volumes/stamp.ts';
import fc from '#test/support/fast-check.ts';
import { anyId, count, flag, object, registryAuth, shortList, text, uint32 } from './specs.ts';

const nodeId = anyId<'node'>();
const taskId = anyId<'task'>();
const sourceCause = fc.constantFrom('stalled', 'new-task', 'obstacle');

const chain = object<types.LogChain>(
  { id: text, nodeId, stamp: object<VolumeStamp>({ uid: text, generation: count }, {}), sinceMs: count },
  { isClosed: flag, isDamaged: flag },
);
const claim = object<types.LogClaim>(
  { state: fc.constantFrom('async', 'joining', 'sync'), term: count, sinceMs: count },
  {
    taskId,
    cause: fc.oneof(sourceCause, fc.constantFrom('ended', 'absence', 'chain', 'managers')),
    completeUntilMs: count,
  },
);

export const anyLogSource = object<types.LogSource>(
  { term: count },
  {
    confirmedTerm: count,
    leave: fc.record({ term: count, cause: sourceCause }, { noNullPrototype: true }),
    setup: object<types.LogSetup>(
      { chainId: text, port: uint32, password: text, dataPath: text, volumes: shortList(text) },
      { logPlace: fc.record({ volume: text, subpath: text }, { noNullPrototype: true }) },
    ),
    followedTaskId: taskId,
    isBroken: flag,
    obstacle: text,
    outgrownCopyId: count,
    isClean: flag,
    question: uint32,
    isBehind: flag,
  },
);

const archive = object<types.LogArchive>(
  { sinceMs: count, untilMs: count, uploadedUntilMs: count },
  { error: text, hasDropped: flag },
);

const answer = object<NonNullable<types.LogCopy['answer']>>({ question: uint32 }, { tail: text });

export const anyLogCopy = object<types.LogCopy>(
  { chainId: text },
  { isBroken: flag, error: text, archive, answer },
);

const baseMount = object<types.BaseMount>({ volume: text, target: text }, { subpath: text });

export const anyDatabaseLog = object<types.DatabaseLog>(
  {
    kind: fc.constant('postgres'),
    serviceId: anyId<'service'>(),
    claim,
    copies: shortList(fc.tuple(anyLogCopy, nodeId).map(([copy, id]) => ({ ...copy, nodeId: id }))),
  },
  {
    chain,
    source: anyLogSource,
    lastServer: fc.record({ image: text, mounts: shortList(baseMount) }, { noNullPrototype: true }),
    lastBase: fc.record({ chainId: text, beganAtMs: count }, { noNullPrototype: true }),
  },
);

export const anyLogBase = object<types.LogBase>(
  { kind: fc.constant('postgres'), chainId: text, image: text, dataPath: text, mounts: shortList(baseMount) },
  {},
);

export const anyLogTarget = object<types.LogTarget>({}, { database: text, untilMs: count });

export const anyLogReplay = object<types.LogReplay>(
  { volume: text, chainId: text },
  { isComplete: flag, mayHurry: flag },
);

export const anyLogServer = object<types.LogServer>(
  {
    image: object<types.LogServer['image']>({ image: text }, { registryAuth }),
    mounts: shortList(baseMount),
  },
  {
    task: object<types.LogServerTask>(
      { networkId: anyId<'network'>(), networkName: text, address: text },
      { zone: text, service: text },
    ),
  },
);
