import type { ProjectView } from '#proto/api/projects.ts';
import { type Loading, useApi } from './use-api.ts';

export function useProjects(): Loading<readonly ProjectView[]> {
  return useApi('GET /shoal/projects', { on: ['project', 'service'] });
}

/** Returns a function that finds an object's project. While that is unknown it is empty, which only roles in all projects cover. */
export function useProjectOf(kind: 'Services' | 'Volumes'): (name: string) => string {
  const projects = useProjects().data ?? [];
  return (name) => projects.find((project) => project[kind].includes(name))?.Name ?? '';
}
