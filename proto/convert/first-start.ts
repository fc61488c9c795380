import type * as wire from '../gen/shoal.ts';
import type { TaskId } from '../types/ids.ts';
import { CUTS, type FirstStart, type NodeFirstStart } from '../types/volumes/first-start.ts';
import { flag, id, list, messageConverter, optional, optionalList, text, uint64, word } from './shape.ts';

const FIELDS = {
  state: word<FirstStart['state']>('state of a first start', { begun: true, finished: true, ...CUTS }),
  taskIds: list(id<TaskId>()),
  service: optional(text),
  stack: optional(text),
  sinceMs: optional(uint64),
  wasEmpty: optional(flag),
  updateIds: optional(optionalList(id<TaskId>())),
  isUpdate: optional(flag),
};

export const firstStart = messageConverter<FirstStart, wire.FirstStart>('first start', FIELDS);

export const nodeFirstStart = messageConverter<NodeFirstStart, wire.NodeFirstStart>('first start', {
  ...FIELDS,
  name: text,
});
