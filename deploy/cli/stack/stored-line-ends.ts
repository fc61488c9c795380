import type { NamedJson, StackJson, StackPlanView } from '#proto/api/stacks.ts';
import type { LoadedStack } from '../compose/load.ts';

/**
 * Returns the stack with CRLF in the secrets and configs that the cluster has stored that way, so that unchanged files replace
 * no task and change no password. Only the managers can compare secrets, so this asks for a plan.
 */
export async function withStoredLineEnds(
  { stack, dataOnDisk, running }: Pick<LoadedStack, 'stack' | 'dataOnDisk' | 'running'>,
  plan: (stack: StackJson) => Promise<Pick<StackPlanView, 'Objects' | 'Problems'>>,
): Promise<StackJson> {
  if (dataOnDisk.size === 0 || running.services.size === 0) return stack;
  const restored = (isWanted: (kind: string, name: string) => boolean): StackJson => {
    const restore = (kind: string) => (object: NamedJson & { readonly Data?: string }) => {
      const Data = dataOnDisk.get(object.Data ?? '');
      return Data !== undefined && isWanted(kind, object.Name) ? { ...object, Data } : object;
    };
    const { Secrets = [], Configs = [] } = stack;
    return { ...stack, Secrets: Secrets.map(restore('secret')), Configs: Configs.map(restore('config')) };
  };
  const { Objects, Problems } = await plan(restored(() => true));
  if (Problems.length > 0) return stack;
  const written = Objects.filter(({ Action }) => Action !== 'remove');
  return restored(
    (kind, name) =>
      !written.some(({ Kind, Name }) => Kind === kind && [Name, Name.replace(/\.\d+$/, '')].includes(name)),
  );
}
