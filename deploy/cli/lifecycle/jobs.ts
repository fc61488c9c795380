import type { ServiceJson } from '#proto/api/docker.ts';

export function isJob({ Spec: { Mode } }: ServiceJson): boolean {
  return Boolean(Mode.ReplicatedJob ?? Mode.GlobalJob);
}
