import type * as wire from '../gen/shoal.ts';
import type { NetworkId, NodeId, ServiceId, TaskId } from '../types/ids.ts';
import type * as types from '../types/volumes/database-log.ts';
import { stamp } from './backup.ts';
import { registryAuth } from './container-spec.ts';
import { flag, id, list, messageConverter, optional, since, text, uint32, uint64, word } from './shape.ts';

const NEED = { release: '0.7.0', what: 'the log of a database' } as const;
const SOURCE_CAUSES = { stalled: true, 'new-task': true, obstacle: true };

const chain = messageConverter<types.LogChain, wire.LogChain>('chain of a log', {
  id: text,
  nodeId: id<NodeId>(),
  stamp,
  sinceMs: uint64,
  isClosed: optional(flag),
  isDamaged: optional(flag),
});

const claim = messageConverter<types.LogClaim, wire.LogClaim>('claim of a log', {
  state: word<types.ClaimState>('state of a claim', { async: true, joining: true, sync: true }),
  term: uint64,
  sinceMs: uint64,
  taskId: optional(id<TaskId>()),
  cause: optional(
    word<types.LeaveCause>('end of a claim', {
      ...SOURCE_CAUSES,
      ended: true,
      absence: true,
      chain: true,
      managers: true,
    }),
  ),
  completeUntilMs: optional(uint64),
});

const setup = messageConverter<types.LogSetup, wire.LogSetup>('setup of a log', {
  chainId: text,
  port: uint32,
  password: text,
  dataPath: text,
  volumes: list(text),
  logPlace: optional(messageConverter('place of a log', { volume: text, subpath: text })),
});

const leave = messageConverter<NonNullable<types.LogSource['leave']>, wire.LogLeave>('end of a claim', {
  term: uint64,
  cause: word<types.SourceLeaveCause>('end of a claim', SOURCE_CAUSES),
});

export const logSource = messageConverter<types.LogSource, wire.LogSource>('source of a log', {
  term: uint64,
  confirmedTerm: optional(uint64),
  leave: optional(leave),
  setup: optional(setup),
  followedTaskId: optional(id<TaskId>()),
  isBroken: optional(flag),
  obstacle: optional(text),
  outgrownCopyId: optional(uint64),
  isClean: optional(flag),
  question: optional(uint32),
  isBehind: optional(flag),
});

const archive = messageConverter<types.LogArchive, wire.LogArchive>('archive of a log', {
  sinceMs: uint64,
  untilMs: uint64,
  uploadedUntilMs: uint64,
  error: optional(text),
  hasDropped: optional(flag),
});

const answer = messageConverter<NonNullable<types.LogCopy['answer']>, wire.LogAnswer>('end of a log', {
  question: uint32,
  tail: optional(text),
});

const COPY_FIELDS = {
  answer: optional(answer),
  archive: optional(archive),
  chainId: text,
  isBroken: optional(flag),
  error: optional(text),
};

export const logCopy = messageConverter<types.LogCopy, wire.LogCopy>('copy of a log', COPY_FIELDS);

const copyOfNode = messageConverter<types.DatabaseLog['copies'][number], wire.LogCopyOfNode>(
  'copy of a log',
  {
    ...COPY_FIELDS,
    nodeId: id<NodeId>(),
  },
);

const baseMount = messageConverter<types.BaseMount, wire.BaseMount>('mount of a database', {
  volume: text,
  target: text,
  subpath: optional(text),
});

export const databaseLog = since(
  NEED,
  messageConverter<types.DatabaseLog, wire.DatabaseLog>('log of a database', {
    kind: word<types.DatabaseKind>('database', { postgres: true }),
    serviceId: id<ServiceId>(),
    chain: optional(chain),
    claim,
    source: optional(logSource),
    copies: list(copyOfNode),
    lastServer: optional(messageConverter('last server of a log', { image: text, mounts: list(baseMount) })),
    lastBase: optional(messageConverter('last base of a log', { chainId: text, beganAtMs: uint64 })),
  }),
);

export const logBase = since(
  NEED,
  messageConverter<types.LogBase, wire.LogBase>('base of a log', {
    kind: word<types.DatabaseKind>('database', { postgres: true }),
    chainId: text,
    image: text,
    dataPath: text,
    mounts: list(baseMount),
  }),
);

export const logTarget = since(
  NEED,
  messageConverter<types.LogTarget, wire.LogTarget>('target of a replay', {
    database: optional(text),
    untilMs: optional(uint64),
  }),
);

export const logReplay = since(
  NEED,
  messageConverter<types.LogReplay, wire.LogReplay>('replay of a log', {
    volume: text,
    chainId: text,
    isComplete: optional(flag),
    mayHurry: optional(flag),
  }),
);

export const logServer = messageConverter<types.LogServer, wire.LogServer>('server of a log', {
  image: messageConverter<types.LogServer['image'], wire.LogServerImage>('image of a database', {
    image: text,
    registryAuth: optional(registryAuth),
  }),
  mounts: list(baseMount),
  task: optional(
    messageConverter<types.LogServerTask, wire.LogServerTask>('task of a database', {
      networkId: id<NetworkId>(),
      networkName: text,
      address: text,
      zone: optional(text),
      service: optional(text),
    }),
  ),
});
