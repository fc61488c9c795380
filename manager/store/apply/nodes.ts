import { sameValue } from '#proto/types/same-value.ts';
import type { ChangeOf } from '../changes.ts';
import type { Writer } from './writer.ts';

/* Changes to nodes. Each one sets only the fields that its sender is responsible for. */

/** Updates specVersion if the spec changes. Nodes stored by older releases have no specVersion and get none here. */
export function putNode(writer: Writer, { node }: ChangeOf<'putNode'>): void {
  const current = writer.tables.get('node', node.id);
  const isNewSpec = current?.specVersion !== undefined && !sameValue(current.spec, node.spec);
  writer.put('node', isNewSpec ? { ...node, specVersion: writer.version } : node);
}

export function allocateNode(writer: Writer, { nodeId, meshIndex }: ChangeOf<'allocateNode'>): void {
  writer.change('node', nodeId, (node) => ({ ...node, meshIndex }));
}

export function setNodeStatus(
  writer: Writer,
  { nodeId, status, description }: ChangeOf<'setNodeStatus'>,
): void {
  writer.change('node', nodeId, (node) => ({ ...node, status, ...(description && { description }) }));
}

export function setManagerStatus(writer: Writer, { nodeId, manager }: ChangeOf<'setManagerStatus'>): void {
  writer.change('node', nodeId, ({ manager: _, ...node }) =>
    manager === undefined ? node : { ...node, manager },
  );
}

export function setNodeRole(
  writer: Writer,
  { nodeId, role, certificateExpiresAtMs, certificateKey }: ChangeOf<'setNodeRole'>,
): void {
  writer.change('node', nodeId, (node) => ({
    ...node,
    role,
    certificateExpiresAtMs,
    ...(certificateKey !== undefined && { certificateKey }),
  }));
}

export function setNodeSpec(writer: Writer, { nodeId, spec }: ChangeOf<'setNodeSpec'>): void {
  const node = writer.tables.get('node', nodeId);
  if (node !== undefined) writer.put('node', { ...node, spec, specVersion: writer.version });
}
