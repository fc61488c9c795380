import type * as wire from '../../gen/shoal.ts';
import type { Owner, Project, Quota } from '../../types/access/project.ts';
import { rowConverter } from '../common.ts';
import { flag, list, messageConverter, optional, text, uint64 } from '../shape.ts';
import { maker } from './login.ts';

const quota = messageConverter<Quota, wire.Quota>('quota', {
  nanoCpus: optional(uint64),
  memoryBytes: optional(uint64),
  replicas: optional(uint64),
});

export const project = rowConverter<Project, wire.Project>('project', {
  id: text,
  hosts: list(text),
  ports: list(text),
  exceptions: list(text),
  quota,
  hasFixedStacks: optional(flag),
  previewDomain: optional(text),
  lifetimeMsMax: optional(uint64),
});

export const owner = rowConverter<Owner, wire.Owner>('owner', {
  id: text,
  project: text,
  maker: optional(maker),
});
